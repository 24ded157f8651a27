import { SqlError } from "../errors.ts";
import type { Cell } from "../types/arrays.ts";
import { divisionByZero } from "../types/decimal.ts";
import { checkInteger, type IntegerType } from "../types/numbers.ts";
import { floatNumberText, numberText } from "./format-number.ts";
import type { SqlFunction } from "./function.ts";

const magnitude = (value: bigint): bigint => (value < 0n ? -value : value);

function greatestCommonDivisor(a: bigint, b: bigint): bigint {
  return b === 0n ? magnitude(a) : greatestCommonDivisor(b, a % b);
}

function notZero(divisor: bigint): bigint {
  if (divisor === 0n) throw divisionByZero();
  return divisor;
}

const BITS: Readonly<Record<IntegerType, number>> = { int2: 16, int4: 32, int8: 64 };

/** As in C on the usual processors, the count wraps, and a `smallint` is shifted as an `integer`. */
const shiftCount = (count: bigint, type: IntegerType): bigint =>
  BigInt.asUintN(type === "int8" ? 6 : 5, count);

/** Integer functions, and the checks that queries make on row counts. */
export const NUMBER_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  integer_divide: (a: bigint, b: bigint) => checkInteger(a / notZero(b), "int8"),
  integer_modulo: (a: bigint, b: bigint) => a % notZero(b),
  limit: (rows: bigint) => {
    if (rows < 0n) throw new SqlError("2201W", "LIMIT and OFFSET must not be negative");
    return rows;
  },
  only_one: (value: Cell, rows: bigint) => {
    if (rows <= 1n) return value;
    throw new SqlError("21000", "more than one row returned by a subquery used as an expression");
  },
  number_text: numberText,
  float_text: floatNumberText,
  int2: (value: bigint | number) => checkInteger(value, "int2"),
  int4: (value: bigint | number) => checkInteger(value, "int4"),
  int8: (value: bigint | number) => checkInteger(value, "int8"),
  integer_abs: (value: bigint, type: IntegerType) => checkInteger(magnitude(value), type),
  shift_left: (value: bigint, count: bigint, type: IntegerType) =>
    BigInt.asIntN(BITS[type], value << shiftCount(count, type)),
  shift_right: (value: bigint, count: bigint, type: IntegerType) =>
    value >> shiftCount(count, type),
  xor: (a: bigint, b: bigint) => a ^ b,
  gcd: (a: bigint, b: bigint, type: IntegerType) => checkInteger(greatestCommonDivisor(a, b), type),
  lcm: (a: bigint, b: bigint, type: IntegerType) =>
    a === 0n ? a : checkInteger(magnitude((a / greatestCommonDivisor(a, b)) * b), type),
};
