import { typeName, type Value, ValueError } from "../../storage/values/index.ts";
import { CypherError, runtimeError, syntaxError } from "./errors.ts";
import { canBe, describeKinds, describeType, type StaticType } from "./types.ts";

/** Refuses what can never have one of the types. */
export function expectKinds(
  { type }: { readonly type: StaticType },
  kinds: readonly StaticType["kind"][],
  at: number,
): void {
  if (canBe(type, kinds)) return;
  throw typeMismatch(describeKinds(kinds), type, at);
}

/** Like `expectKinds`, for the operands of `[]`, where openCypher requires a `TypeError`. */
export function expectAccess(
  { type }: { readonly type: StaticType },
  kinds: readonly StaticType["kind"][],
  at: number,
): void {
  if (canBe(type, kinds)) return;
  const { message } = typeMismatch(describeKinds(kinds), type, at);
  throw new CypherError("TypeError", "InvalidArgumentType", message, { at });
}

export function typeMismatch(expected: string, found: StaticType, at: number): CypherError {
  const message = `Type mismatch: expected ${expected} but was ${describeType(found)}`;
  return syntaxError("InvalidArgumentType", message, at);
}

/** The same refusal when only the value shows it. */
export function wrongType(expected: string, value: Value, at?: number): CypherError {
  const message = `Type mismatch: expected ${expected} but was ${typeName(value)}`;
  return runtimeError("TypeError", "InvalidArgumentType", message, at);
}

const VALUE_ERRORS = {
  TYPE: ["TypeError", "InvalidArgumentType"],
  ARGUMENT: ["ArgumentError", "InvalidArgumentValue"],
  ARITHMETIC: ["ArithmeticError", "NumberOutOfRange"],
  DATA: ["ArgumentError", "InvalidArgumentValue"],
} as const;

/** What a value refused, as a failure of the query at this place. */
export function located(error: unknown, at: number | undefined): unknown {
  if (!(error instanceof ValueError)) return error;
  const [kind, detail] = VALUE_ERRORS[error.code];
  const isByZero = error.reason === "division_by_zero";
  // Clients of Neo4j recognize this error by Java's wording.
  const message = isByZero ? `${error.message} (/ by zero)` : error.message;
  return new CypherError(kind, isByZero ? "DivisionByZero" : detail, message, {
    phase: "runtime",
    at,
    cause: error,
  });
}

/** A truth value or null. @throws CypherError for anything else */
export function truth(value: Value, at: number | undefined): boolean | null {
  if (value === null || typeof value === "boolean") return value;
  throw wrongType("Boolean", value, at);
}

export function noSingleType(at: number): CypherError {
  const message =
    "Exactly one relationship type must be specified for CREATE and MERGE: -[:TYPE]->";
  return syntaxError("NoSingleRelationshipType", message, at);
}

export function missingParameter(name: string, at: number): CypherError {
  return new CypherError("ParameterMissing", "MissingParameter", `Expected parameter(s): ${name}`, {
    at,
  });
}
