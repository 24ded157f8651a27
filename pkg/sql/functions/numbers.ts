import { SqlError } from "../errors.js";
import type { Cell } from "../types/arrays.js";
import { checkInteger } from "../types/numbers.js";
import { numberText } from "./format-number.js";
import type { SqlFunction } from "./function.js";

/** Rounds half to even, like `rint`. */
function roundEven(value: number): number {
  const rounded = Math.round(value);
  return Math.abs(value % 1) === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

/** Rounds half away from zero, based on the 15 decimal digits that are displayed. */
export function roundTo(value: number | bigint, digits: bigint): number | bigint {
  if (typeof value === "bigint" && digits >= 0n) return value;
  const scale = Number(digits);
  const number = Number(value);
  const shifted = Number(`${Math.abs(number).toPrecision(15)}e${scale}`);
  const size = Number.isNaN(shifted) ? Math.abs(number) * 10 ** scale : shifted;
  const rounded = Number(`${Math.floor(size + 0.5)}e${-scale}`);
  return toIntegerIfExact(Math.sign(number) * (Number.isNaN(rounded) ? Math.abs(number) : rounded));
}

const toIntegerIfExact = (value: number): number | bigint =>
  Number.isSafeInteger(value) ? BigInt(value) : value;

function notBelow(value: number, min: number, message: string): number {
  if (value < min) throw new SqlError("2201F", message);
  return value;
}

function logarithm(value: number, log: (value: number) => number): number {
  if (value <= 0) {
    const what = value === 0 ? "zero" : "a negative number";
    throw new SqlError("2201E", `cannot take logarithm of ${what}`);
  }
  return log(value);
}

function toInteger(value: number | bigint, type: string, isExact: bigint): bigint {
  const size = type as "int2" | "int4" | "int8";
  if (typeof value === "bigint") return checkInteger(value, size);
  const rounded =
    isExact === 1n ? Math.sign(value) * Math.floor(Math.abs(value) + 0.5) : roundEven(value);
  return checkInteger(Number.isFinite(rounded) ? BigInt(rounded) : rounded, size);
}

export const NUMBER_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  not_zero: (value: bigint | number) => {
    if (value === 0n || value === 0) throw new SqlError("22012", "division by zero");
    return value;
  },
  remainder: (dividend: bigint | number, divisor: bigint | number) => {
    const [a, b] = [Number(dividend), Number(divisor)];
    return a - Math.trunc(a / b) * b;
  },
  limit: (rows: bigint) => {
    if (rows < 0n) throw new SqlError("2201W", "LIMIT and OFFSET must not be negative");
    return rows;
  },
  only_one: (value: Cell, rows: bigint) => {
    if (rows <= 1n) return value;
    throw new SqlError("21000", "more than one row returned by a subquery used as an expression");
  },
  number_text: numberText,
  width_bucket: (value: number, low: number, high: number, count: bigint) => {
    if (count <= 0n) throw new SqlError("2201G", "count must be greater than zero");
    if (low === high) throw new SqlError("2201G", "lower bound cannot equal upper bound");
    const bucket = Math.floor(((value - low) / (high - low)) * Number(count)) + 1;
    return BigInt(Math.min(Math.max(bucket, 0), Number(count) + 1));
  },
  real: (value: bigint | number) => Math.fround(Number(value)),
  integer: toInteger,
  round_even: roundEven,
  round_to: roundTo,
  trunc_to: (value: number | bigint, digits: bigint) => {
    const scale = 10 ** Number(digits);
    return toIntegerIfExact(Math.trunc(Number((Number(value) * scale).toPrecision(15))) / scale);
  },
  sqrt: (value: number) =>
    Math.sqrt(notBelow(value, 0, "cannot take square root of a negative number")),
  cbrt: (value: number) => Math.cbrt(value),
  ln: (value: number) => logarithm(value, Math.log),
  log10: (value: number) => logarithm(value, Math.log10),
  power: (base: number, exponent: number) => {
    const result = base ** exponent;
    if (Number.isNaN(result))
      throw new SqlError("2201F", "a negative number raised to a non-integer power");
    return result;
  },
};
