/**
 * Errors for names that do not resolve. An object that PostgreSQL has is reported as not supported,
 * with `0A000`; only other names are the user's mistake.
 */
import { SqlError, unsupported } from "../errors.ts";
import { elementOf, isArray, isText, type SqlType, typeInfo } from "../types/types.ts";
import { distance } from "./coercion.ts";
import * as builtins from "./postgres-builtins.ts";

const wordsOf = (text: string): readonly string[] => text.trim().split(/\s+/);
const has = (text: string, name: string): boolean => wordsOf(text).includes(name);
const titleOf = (type: SqlType): string => (type === "unknown" ? type : typeInfo(type).displayName);

function accepts(parameters: readonly string[], types: readonly SqlType[]): boolean {
  return (
    parameters.length === types.length &&
    types.every((type, at) => {
      const wanted = parameters[at] as SqlType | "any" | "anyarray";
      if (wanted === "any" || type === "unknown") return true;
      if (wanted === "anyarray") return isArray(type) || type.endsWith("vector");
      if (isArray(wanted) !== isArray(type)) return false;
      return distance(elementOf(type), elementOf(wanted)) !== undefined;
    })
  );
}

export function missingFunction(
  name: string,
  types: readonly SqlType[],
  position: number,
): SqlError {
  const overloads = wordsOf(builtins.OVERLOADS)
    .filter((one) => one.startsWith(`${name}(`))
    .map((one) => one.slice(name.length).match(/[\w[\]]+/g) ?? []);
  const exists =
    overloads.length === 0
      ? has(builtins.FUNCTIONS, name) || (types.length === 1 && has(builtins.TYPES, name))
      : overloads.some((parameters) => accepts(parameters, types));
  const signature = `${name}(${types.map(titleOf).join(", ")})`;
  const hint = "SELECT proname FROM pg_proc lists the supported functions";
  if (exists) return unsupported(`The function ${signature}`, position, hint);
  return new SqlError("42883", `function ${signature} does not exist`, { position, hint });
}

/** @param types - one for a prefix operator */
export function missingOperator(
  operator: string,
  types: readonly SqlType[],
  position: number,
): SqlError {
  const exists = wordsOf(builtins.OPERATORS).some((one) => {
    const [, left, name, right = ""] = /^([\w[\]]*)([^\w[\]]+)(.*)$/.exec(one) ?? [];
    return name === operator && accepts(left ? [left, right] : [right], types);
  });
  const titles = types.map(titleOf);
  const signature = [...titles.slice(0, -1), operator, titles.at(-1)].join(" ");
  if (exists) return unsupported(`The operator ${signature}`, position);
  const hint = "add casts, if the types can be cast";
  return new SqlError("42883", `operator does not exist: ${signature}`, { position, hint });
}

export function missingCast(from: SqlType, to: SqlType): SqlError {
  const [a, b] = isArray(from) && isArray(to) ? [elementOf(from), elementOf(to)] : [from, to];
  if (isText(a) || isText(b) || has(builtins.CASTS, `${a}:${b}`))
    return unsupported(`The cast from ${titleOf(from)} to ${titleOf(to)}`);
  return new SqlError("42846", `cannot cast type ${titleOf(from)} to ${titleOf(to)}`);
}

/** Types of widely used extensions, and names that only a column definition may use. */
const OTHER_TYPES = "citext hstore ltree vector serial bigserial smallserial";

export function missingType(name: string, position: number): SqlError {
  if ([builtins.TYPES, OTHER_TYPES].some((list) => has(list, name.replace(/^_/, ""))))
    return unsupported(`The type ${name}`, position);
  return new SqlError("42704", `type "${name}" does not exist`, { position });
}
