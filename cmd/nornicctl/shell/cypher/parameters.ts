import { PARAMETER_ASSIGNMENT } from "../../../../pkg/database/transfer/script/shell-commands.ts";
import { type Failure, usageError } from "../../failure.ts";

/** A parsed parameter: a literal value, or an expression that the server evaluates. */
export type ParsedParameter =
  | { readonly name: string; readonly value: unknown }
  | { readonly name: string; readonly expression: string };

const INT64_MAX = 2n ** 63n - 1n;

/**
 * Parses `name=value`, where the value is JSON or else a string, or `name => expression` in
 * openCypher.
 * @throws Failure `USAGE`
 */
export function parseParameter(text: string): ParsedParameter {
  const [, quoted, sign, rest = ""] = PARAMETER_ASSIGNMENT.exec(text) ?? [];
  if (quoted === undefined) throw invalidParameter(text, "the name is missing");
  const name = quoted.replaceAll("`", "");
  if (sign === "=") return { name, value: toValue(rest.trim(), text) };
  if (rest.trim() === "") throw invalidParameter(text, "nothing follows =>");
  return { name, expression: rest };
}

function toValue(text: string, given: string): unknown {
  if (/^-?(0|[1-9]\d*)$/.test(text)) {
    const integer = BigInt(text);
    if (integer > INT64_MAX || integer < -INT64_MAX - 1n)
      throw invalidParameter(given, "the integer exceeds 64 bits");
    return integer;
  }
  if (/^-?\d+\.\d+$/.test(text)) return Number(text);
  try {
    return withIntegers(JSON.parse(text));
  } catch (error) {
    if (error instanceof RangeError) throw invalidParameter(given, error.message);
    return text;
  }
}

/** Converts integers to bigint, because the driver sends a number as a Cypher FLOAT. */
function withIntegers(value: unknown): unknown {
  if (typeof value === "number" && Number.isInteger(value)) {
    if (Number.isSafeInteger(value)) return BigInt(value);
    throw new RangeError(`an integer is too large for JSON; use name => expression`);
  }
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(withIntegers);
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, withIntegers(one)]));
}

function invalidParameter(text: string, reason: string): Failure {
  const next = `write name=value, or name => expression: 'since => date("2026-01-31")'`;
  return usageError(`parameter ${JSON.stringify(text)}: ${reason}`, next);
}
