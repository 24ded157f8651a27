import { Decimal } from "decimal.js";
import { SqlError } from "../errors.ts";
import {
  add,
  divide,
  divideToInteger,
  Exact,
  fitNumeric,
  integerQuotient,
  modulo,
  multiply,
  type Numeric,
  product,
  remainder,
  roundNumeric,
  subtract,
  toCell,
  toNumeric,
} from "../types/decimal.ts";
import {
  exponential,
  logarithm,
  naturalLogarithm,
  power,
  squareRoot,
} from "../types/decimal-math.ts";
import { checkInteger } from "../types/numbers.ts";
import {
  isFiniteNumeric,
  NAN,
  type NumericCell,
  numericOfInteger,
  numericOverflow,
  numericSign,
  numericToInt8,
  numericUnits,
  packNumeric,
  unpackNumeric,
} from "../types/numeric.ts";
import type { SqlFunction } from "./function.ts";

/** The factorial of the next integer has more digits than the type allows. */
const FACTORIAL_MAX = 32_177n;
const TEN: Numeric = { value: new Exact(10), scale: 0 };

function greatestCommonDivisor(a: Decimal, b: Decimal, watch: (work: number) => void): Decimal {
  if (!a.isFinite() || !b.isFinite()) return new Exact(Number.NaN);
  let [x, y] = [a.abs(), b.abs()];
  for (; !y.isZero(); watch(y.sd())) [x, y] = [y, remainder(x, y)];
  return x;
}

function factorial(count: bigint): NumericCell {
  if (count < 0n) throw new SqlError("22003", "factorial of a negative number is undefined");
  if (count > FACTORIAL_MAX) throw numericOverflow();
  const range = (from: bigint, to: bigint): bigint =>
    from >= to ? from : range(from, (from + to) / 2n) * range((from + to) / 2n + 1n, to);
  return numericOfInteger(range(1n, count));
}

/** `width_bucket`. Doubles are passed as their exact values. */
export function widthBucket(value: Decimal, low: Decimal, high: Decimal, count: bigint): bigint {
  if (count <= 0n) throw new SqlError("2201G", "count must be greater than zero");
  if (value.isNaN() || low.isNaN() || high.isNaN())
    throw new SqlError("2201G", "operand, lower bound, and upper bound cannot be NaN");
  if (!low.isFinite() || !high.isFinite())
    throw new SqlError("2201G", "lower and upper bounds must be finite");
  const direction = high.cmp(low);
  if (direction === 0) throw new SqlError("2201G", "lower bound cannot equal upper bound");
  if (value.cmp(low) === -direction) return 0n;
  if (value.cmp(high) !== -direction) return checkInteger(count + 1n, "int4");
  return (
    BigInt(integerQuotient(value.minus(low).times(Number(count)), high.minus(low)).toFixed()) + 1n
  );
}

/** Up to this product of the operands' digits, an operation takes less than a millisecond. */
const CHEAP_WORK_MAX = 1_000_000;

const digitsOf = ({ value }: Numeric): number => (value.isFinite() ? value.sd(true) : 0);

/**
 * The functions and operators of `numeric`.
 * @param watch - a cancellation point, which is passed the amount of work that follows
 */
export function numericFunctions(watch: (work?: number) => void): Record<string, SqlFunction> {
  const unary = (run: (value: Numeric) => NumericCell) => (cell: NumericCell) =>
    run(toNumeric(cell));
  const binary =
    (run: (a: Numeric, b: Numeric) => NumericCell) => (a: NumericCell, b: NumericCell) =>
      run(toNumeric(a), toNumeric(b));
  const quadratic = (run: (a: Numeric, b: Numeric) => NumericCell) =>
    binary((a, b) => {
      const work = digitsOf(a) * digitsOf(b);
      if (work > CHEAP_WORK_MAX) watch(work);
      return run(a, b);
    });
  const gcd = (a: Numeric, b: Numeric) => greatestCommonDivisor(a.value, b.value, watch);
  return {
    ...CONVERSIONS,
    ...ROUNDING,
    numeric_units: (cell: NumericCell, scale: bigint) => numericUnits(cell, Number(scale), false),
    numeric_add: binary(add),
    numeric_subtract: binary(subtract),
    numeric_multiply: quadratic(multiply),
    numeric_divide: quadratic(divide),
    numeric_modulo: quadratic(modulo),
    numeric_div: quadratic(divideToInteger),
    numeric_sqrt: unary(squareRoot),
    numeric_exp: unary(exponential),
    numeric_ln: unary(naturalLogarithm),
    numeric_log10: unary((value) => logarithm(TEN, value)),
    numeric_log: binary(logarithm),
    numeric_power: binary(power),
    numeric_gcd: quadratic((a, b) => toCell(gcd(a, b), Math.max(a.scale, b.scale))),
    numeric_lcm: quadratic((a, b) => {
      const divisor = gcd(a, b);
      const multiple = divisor.isZero()
        ? divisor
        : product(integerQuotient(a.value, divisor), b.value).abs();
      return toCell(multiple, Math.max(a.scale, b.scale));
    }),
    numeric_bucket: (value: NumericCell, low: NumericCell, high: NumericCell, count: bigint) =>
      widthBucket(toNumeric(value).value, toNumeric(low).value, toNumeric(high).value, count),
    factorial,
  };
}

function negateNumeric(cell: NumericCell): NumericCell {
  if (!isFiniteNumeric(cell)) return toCell(toNumeric(cell).value.neg(), 0);
  const parts = unpackNumeric(cell);
  return packNumeric({ ...parts, isNegative: !parts.isNegative });
}

const scaleOf = (cell: NumericCell): bigint | null =>
  isFiniteNumeric(cell) ? BigInt(unpackNumeric(cell).scale) : null;

const ROUNDING: Readonly<Record<string, SqlFunction>> = {
  numeric_negate: negateNumeric,
  numeric_abs: (cell: NumericCell) => (numericSign(cell) < 0 ? negateNumeric(cell) : cell),
  numeric_sign: (cell: NumericCell) =>
    cell === NAN ? cell : numericOfInteger(BigInt(numericSign(cell))),
  numeric_round: (cell: NumericCell, digits: bigint) => roundNumeric(cell, Number(digits)),
  numeric_trunc: (cell: NumericCell, digits: bigint) =>
    roundNumeric(cell, Number(digits), Decimal.ROUND_DOWN),
  numeric_ceil: (cell: NumericCell) => roundNumeric(cell, 0, Decimal.ROUND_CEIL),
  numeric_floor: (cell: NumericCell) => roundNumeric(cell, 0, Decimal.ROUND_FLOOR),
  numeric_fit: (cell: NumericCell, precision: bigint, scale: bigint) =>
    fitNumeric(cell, Number(precision), Number(scale)),
  scale: scaleOf,
  min_scale: (cell: NumericCell) => scaleOf(cell.trimEnd()),
  trim_scale: (cell: NumericCell) => cell.trimEnd(),
};

const CONVERSIONS: Readonly<Record<string, SqlFunction>> = {
  /** The value as a `bigint`, or else an infinity, which equals no integer. */
  numeric_as_integer: (cell: NumericCell) => numericToInt8(cell) ?? numericSign(cell) * Infinity,
};
