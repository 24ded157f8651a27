/** The operators of the integer, float and `numeric` types. */
import { isInteger, isNumber, type SqlType, widerNumber } from "../types/types.ts";
import { type CastContext, cast, decide } from "./casts.ts";
import { call, infix, integerOf, literal, type Sql, sql } from "./tree.ts";
import type { Typed } from "./typed.ts";

const NAMES: Readonly<Record<string, string>> = {
  "+": "add",
  "-": "subtract",
  "*": "multiply",
  "/": "divide",
  "%": "modulo",
};

const isFloat = (type: SqlType): boolean => type === "float4" || type === "float8";

/** The type in which an operator works: `real` only if both operands are. */
export function operandType(a: SqlType, b: SqlType): SqlType {
  const type = widerNumber(a, b);
  return type === "float4" && a !== b ? "float8" : type;
}

/** SQLite computes in 64 bits, and returns a double if that overflows. */
const inRange = (value: Sql, type: SqlType): Typed => ({ sql: call(`_${type}`, value), type });

/**
 * `+`, `-`, `*`, `/` and `%` of two numbers.
 * @returns undefined if their type has no such operator
 */
export function calculate(
  left: Typed,
  right: Typed,
  operator: string,
  context: CastContext,
): Typed | undefined {
  const type = operandType(left.type, right.type);
  const [a, b] = [cast(left, type, context).sql, cast(right, type, context).sql];
  if (type === "numeric") return { sql: call(`_numeric_${NAMES[operator]}`, a, b), type };
  if (isFloat(type)) {
    if (operator === "%") return undefined;
    const result = call(`_float_${NAMES[operator]}`, a, b);
    return { sql: type === "float4" ? call("_float4", result) : result, type };
  }
  if (operator !== "/" && operator !== "%") return inRange(infix(a, operator, b), type);
  if ((integerOf(b) ?? 0n) > 0n) return { sql: infix(a, operator, b), type };
  return inRange(call(`_integer_${NAMES[operator]}`, a, b), type);
}

/** `^` */
export function raise(left: Typed, right: Typed, context: CastContext): Typed | undefined {
  const types = [left.type, right.type];
  if (!types.every((one) => one === "unknown" || isNumber(one))) return undefined;
  const type = types.includes("numeric") && !types.some(isFloat) ? "numeric" : "float8";
  const [a, b] = [cast(left, type, context).sql, cast(right, type, context).sql];
  if (type === "numeric") return { sql: call("_numeric_power", a, b), type };
  return { sql: call("_libm", call("_power", a, b), call("pow", a, b)), type };
}

const isPlainInteger = (type: SqlType): boolean => isInteger(type) && isNumber(type);

/** `&`, `|`, `#`, `<<` and `>>` */
export function bitwise(
  given: Typed,
  other: Typed,
  context: CastContext,
  operator: string,
): Typed | undefined {
  const isShift = operator === "<<" || operator === ">>";
  if (!isInteger(given.type) && !isInteger(other.type)) return undefined;
  const left = decide(given, other.type, context);
  const right = decide(other, isShift ? "int4" : left.type, context);
  if (!isInteger(left.type) || !isInteger(right.type)) return undefined;
  if (isShift) {
    if (!isPlainInteger(left.type) || right.type === "int8") return undefined;
    const name = operator === "<<" ? "_shift_left" : "_shift_right";
    return { sql: call(name, left.sql, right.sql, literal(left.type)), type: left.type };
  }
  const result =
    operator === "#" ? call("_xor", left.sql, right.sql) : infix(left.sql, operator, right.sql);
  return { sql: result, type: widerNumber(left.type, right.type) };
}

/** @returns undefined if the operand's type has no such prefix operator */
export function prefixed(
  operator: string,
  operand: Typed,
  context: CastContext,
): Typed | undefined {
  const { sql: value, type } = decide(operand, "float8", context);
  if (!isNumber(type)) return undefined;
  const family = type === "numeric" ? "numeric" : "float";
  switch (operator) {
    case "+":
      return { sql: value, type };
    case "-":
      if (isInteger(type)) return inRange(infix(0, "-", value), type);
      return { sql: call(`_${family}_negate`, value), type };
    case "@":
      if (isInteger(type)) return { sql: call("_integer_abs", value, literal(type)), type };
      return { sql: call(`_${family}_abs`, value), type };
    case "~":
      return isInteger(type) ? { sql: sql`(~ ${value})`, type } : undefined;
    case "|/":
    case "||/": {
      const of = cast({ sql: value, type }, "float8", context).sql;
      return { sql: call(operator === "|/" ? "_sqrt" : "_cbrt", of), type: "float8" };
    }
    default:
      return undefined;
  }
}
