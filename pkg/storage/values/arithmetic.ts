import { ValueError } from "./error.ts";
import {
  type Float,
  float,
  formatFloat,
  fraction,
  integer,
  isInteger,
  isNumeric,
  toNumber,
} from "./numbers.ts";
import { addDurations, DurationValue, scaleDuration } from "./temporal/duration.ts";
import { withSeconds } from "./temporal/instants.ts";
import { shift } from "./temporal/shift.ts";
import { isList, kindOf, typeName, type Value } from "./value.ts";

/**
 * The operators `+ - * / % ^`. A null operand gives null. Two INTEGERs give an INTEGER, which must
 * fit in 64 bits. If either operand is a FLOAT, so is the result, which may be infinite or NaN.
 * @throws ValueError `ARITHMETIC` for an overflow or a division by zero, `TYPE` for other operands
 */

function undefinedOperation(sign: string, a: Value, b: Value): ValueError {
  return new ValueError("TYPE", `${typeName(a)} ${sign} ${typeName(b)} is not defined`);
}

/** Adds numbers, durations, or a duration and a temporal value. Concatenates strings and lists. */
export function add(a: Value, b: Value): Value {
  if (typeof a === "number" && typeof b === "number") {
    const sum = a + b;
    if (Number.isSafeInteger(a) && Number.isSafeInteger(b))
      return Number.isSafeInteger(sum) ? sum : integer(BigInt(a) + BigInt(b));
    return float(sum);
  }
  if (a === null || b === null) return null;
  if (isNumeric(a) && isNumeric(b))
    return isInteger(a) && isInteger(b)
      ? integer(BigInt(a) + BigInt(b))
      : float(toNumber(a) + toNumber(b));
  if (isList(a)) return isList(b) ? [...a, ...b] : [...a, b];
  if (isList(b)) return [a, ...b];
  if (typeof a === "string" || typeof b === "string") {
    const [left, right] = [scalarToString(a), scalarToString(b)];
    if (left !== null && right !== null) return left + right;
  } else {
    const moved = addTemporal(a, b, 1) ?? addTemporal(b, a, 1);
    if (moved !== null) return moved;
  }
  throw undefinedOperation("+", a, b);
}

export function subtract(a: Value, b: Value): Value {
  if (a === null || b === null) return null;
  if (isNumeric(a) && isNumeric(b)) {
    if (!isInteger(a) || !isInteger(b)) return float(toNumber(a) - toNumber(b));
    const rest = Number(a) - Number(b);
    return typeof a === "number" && typeof b === "number" && Number.isSafeInteger(rest)
      ? rest
      : integer(BigInt(a) - BigInt(b));
  }
  const moved = addTemporal(a, b, -1);
  if (moved !== null) return moved;
  throw undefinedOperation("-", a, b);
}

function addTemporal(a: Value, b: Value, sign: 1 | -1): Value {
  if (!(b instanceof DurationValue) || a === null || typeof a !== "object" || !("kind" in a))
    return null;
  switch (a.kind) {
    case "duration":
      return addDurations(a, b, sign);
    case "date":
    case "time":
    case "localtime":
    case "datetime":
    case "localdatetime":
      return shift(a, b, sign);
    default:
      return null;
  }
}

export function multiply(a: Value, b: Value): Value {
  if (a === null || b === null) return null;
  if (isNumeric(a) && isNumeric(b)) {
    if (!isInteger(a) || !isInteger(b)) return float(toNumber(a) * toNumber(b));
    const product = Number(a) * Number(b);
    if (Number.isSafeInteger(product)) return product === 0 ? 0 : product;
    return integer(BigInt(a) * BigInt(b));
  }
  if (a instanceof DurationValue && isNumeric(b)) return scaleDuration(a, fraction(b));
  if (b instanceof DurationValue && isNumeric(a)) return scaleDuration(b, fraction(a));
  throw undefinedOperation("*", a, b);
}

export function divide(a: Value, b: Value): Value {
  if (a === null || b === null) return null;
  if (isNumeric(a) && isNumeric(b)) {
    if (!isInteger(a) || !isInteger(b)) return float(toNumber(a) / toNumber(b));
    if (b === 0) throw divisionByZero();
    return integer(BigInt(a) / BigInt(b));
  }
  if (a instanceof DurationValue && isNumeric(b)) {
    const { numerator, denominator } = fraction(b);
    if (numerator === 0n) throw divisionByZero();
    const sign = numerator < 0n ? -1n : 1n;
    return scaleDuration(a, { numerator: sign * denominator, denominator: sign * numerator });
  }
  throw undefinedOperation("/", a, b);
}

/** Implements `a % b`. The remainder has the sign of `a`. */
export function modulo(a: Value, b: Value): Value {
  if (a === null || b === null) return null;
  if (!isNumeric(a) || !isNumeric(b)) throw undefinedOperation("%", a, b);
  if (!isInteger(a) || !isInteger(b)) return float(toNumber(a) % toNumber(b));
  if (b === 0) throw divisionByZero();
  return integer(BigInt(a) % BigInt(b));
}

/** Implements `a ^ b`. The result is a FLOAT even for INTEGER operands. */
export function power(a: Value, b: Value): Value {
  if (a === null || b === null) return null;
  if (!isNumeric(a) || !isNumeric(b)) throw undefinedOperation("^", a, b);
  return float(toNumber(a) ** toNumber(b));
}

export function negate(a: Value): Value {
  if (a === null) return null;
  if (a instanceof DurationValue) return scaleDuration(a, { numerator: -1n, denominator: 1n });
  if (!isNumeric(a)) throw new ValueError("TYPE", `-${typeName(a)} is not defined`);
  return isInteger(a) ? integer(-BigInt(a)) : float(-toNumber(a));
}

/**
 * Formats a value as Cypher's `toString()` does. Returns null for null, lists, maps, bytes and
 * graph entities.
 */
export function scalarToString(value: Value): string | null {
  switch (kindOf(value)) {
    case "string":
      return value as string;
    case "float":
      return formatFloat(toNumber(value as number | Float));
    case "null":
    case "list":
    case "map":
    case "bytes":
    case "node":
    case "edge":
    case "path":
      return null;
    case "time":
    case "localtime":
    case "datetime":
    case "localdatetime":
      return withSeconds(String(value));
    default:
      return String(value);
  }
}

function divisionByZero(): ValueError {
  return new ValueError("ARITHMETIC", "division by zero", "division_by_zero");
}
