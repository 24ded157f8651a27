import { SqlError } from "../errors.ts";
import type { Cell } from "../types/arrays.ts";
import { divisionByZero, Exact } from "../types/decimal.ts";
import {
  complexPower,
  invalidLogarithm,
  negativeRoot,
  zeroToNegativePower,
} from "../types/decimal-math.ts";
import type { FloatCell } from "../types/numbers.ts";
import type { SqlFunction } from "./function.ts";
import { widthBucket } from "./numerics.ts";

export const floatOverflow = (): SqlError => new SqlError("22003", "value out of range: overflow");
const floatUnderflow = (): SqlError => new SqlError("22003", "value out of range: underflow");
const outOfDomain = (): SqlError => new SqlError("22003", "input is out of range");

const isInfinite = (value: number): boolean => value === Infinity || value === -Infinity;

/**
 * @param mayBeZero - whether the exact result can be zero
 * @throws SqlError `22003` if finite operands have an infinite result, or one that rounds to zero
 */
function checked(result: number, a: number, b: number, mayBeZero: boolean): number {
  if (result === 0 ? mayBeZero : !isInfinite(result)) return result;
  if (isInfinite(a) || isInfinite(b)) return result;
  throw result === 0 ? floatUnderflow() : floatOverflow();
}

export const toSingle = (value: number): number =>
  checked(Math.fround(value), value, 0, value === 0);

/** Rounds half to even, like `rint`. */
export function roundEven(value: number): number {
  const rounded = Math.round(value);
  return Math.abs(value % 1) === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

function logarithm(value: number, log: (value: number) => number): number {
  if (value <= 0) throw invalidLogarithm(value === 0);
  return log(value);
}

function power(base: number, exponent: number): number {
  if (base === 1 || (base === -1 && isInfinite(exponent))) return 1;
  if (base === 0 && exponent < 0) throw zeroToNegativePower();
  if (base < 0 && Number.isFinite(exponent) && !Number.isInteger(exponent)) throw complexPower();
  return checked(base ** exponent, base, exponent, base === 0);
}

const within =
  (min: number, max: number, run: (value: number) => number) =>
  (value: number): number => {
    if (value < min || value > max) throw outOfDomain();
    return run(value);
  };

const periodic = (run: (value: number) => number) =>
  within(-Number.MAX_VALUE, Number.MAX_VALUE, run);

const RADIANS_PER_DEGREE = Math.PI / 180;

const UNARY: Readonly<Record<string, (value: number) => number>> = {
  float_negate: (value) => -value,
  float_abs: Math.abs,
  float_sign: (value) => Math.sign(value) || 0,
  ceil: Math.ceil,
  floor: Math.floor,
  trunc: Math.trunc,
  round: roundEven,
  sqrt: (value) => {
    if (value < 0) throw negativeRoot();
    return Math.sqrt(value);
  },
  cbrt: Math.cbrt,
  exp: (value) => checked(Math.exp(value), value, 0, false),
  ln: (value) => logarithm(value, Math.log),
  log10: (value) => logarithm(value, Math.log10),
  degrees: (value) => checked(value / RADIANS_PER_DEGREE, value, 0, value === 0),
  radians: (value) => checked(value * RADIANS_PER_DEGREE, value, 0, value === 0),
  sin: periodic(Math.sin),
  cos: periodic(Math.cos),
  tan: periodic(Math.tan),
  cot: periodic((value) => 1 / Math.tan(value)),
  asin: within(-1, 1, Math.asin),
  acos: within(-1, 1, Math.acos),
  atan: Math.atan,
  sinh: Math.sinh,
  cosh: Math.cosh,
  tanh: Math.tanh,
  asinh: Math.asinh,
  acosh: within(1, Infinity, Math.acosh),
  atanh: within(-1, 1, Math.atanh),
  float4: toSingle,
};

/** A `real` operation is the `double precision` one, followed by `float4`. */
const BINARY: Readonly<Record<string, (a: number, b: number) => number>> = {
  float_add: (a, b) => checked(a + b, a, b, true),
  float_subtract: (a, b) => checked(a - b, a, b, true),
  float_multiply: (a, b) => checked(a * b, a, b, a === 0 || b === 0),
  float_divide: (a, b) => {
    if (b === 0 && !Number.isNaN(a)) throw divisionByZero();
    return checked(a / b, a, b, a === 0);
  },
  power,
  atan2: Math.atan2,
};

function floatBucket(value: number, low: number, high: number, count: bigint): bigint {
  const bucket = widthBucket(new Exact(value), new Exact(low), new Exact(high), count);
  const inDoubles = (Number(count) * (value - low)) / (high - low);
  const isInside = bucket > 0n && bucket <= count && Number.isFinite(inDoubles);
  return isInside ? BigInt(Math.trunc(inDoubles + 1)) : bucket;
}

/** The functions and operators of `real` and `double precision`. */
export const FLOAT_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  ...Object.fromEntries(
    Object.entries(UNARY).map(([name, run]) => [name, (value: FloatCell) => run(Number(value))]),
  ),
  ...Object.fromEntries(
    Object.entries(BINARY).map(([name, run]) => [
      name,
      (a: FloatCell, b: FloatCell) => run(Number(a), Number(b)),
    ]),
  ),
  float_bucket: (value: FloatCell, low: FloatCell, high: FloatCell, count: bigint) =>
    floatBucket(Number(value), Number(low), Number(high), count),
};

/**
 * SQLite computes with the C library, like PostgreSQL; JavaScript can differ in the last digit. But
 * SQLite returns NULL for NaN and for invalid arguments, so `own` decides those.
 */
export const libm = (own: Cell, native: Cell): Cell =>
  Number.isFinite(own) && Number.isFinite(native) ? native : own;
