/** Exact arithmetic on `numeric`, by decimal.js, with PostgreSQL's result scales. */
import { Decimal } from "decimal.js";
import { SqlError } from "../errors.ts";
import {
  INFINITY,
  INTEGER_DIGITS_MAX,
  isFiniteNumeric,
  NAN,
  NEGATIVE_INFINITY,
  type NumericCell,
  numericOverflow,
  numericText,
  packNumeric,
  parseNumeric,
  SCALE_MAX,
  unpackNumeric,
} from "./numeric.ts";

/** With this precision, no sum, product or integer quotient is ever rounded. */
export const Exact = Decimal.clone({ precision: 1e9, modulo: Decimal.ROUND_DOWN });

export interface Numeric {
  readonly value: Decimal;
  /** The display scale; 0 for NaN and the infinities. */
  readonly scale: number;
}

/** An inexact result has at least this many significant digits. */
export const SIGNIFICANT_DIGITS_MIN = 16;
/** The largest scale that is chosen for an inexact result. */
export const RESULT_SCALE_MAX = 1_000;

export function toNumeric(cell: NumericCell): Numeric {
  if (!isFiniteNumeric(cell)) return { value: new Exact(numericText(cell)), scale: 0 };
  const { isNegative, digits, point, scale } = unpackNumeric(cell);
  const text = digits === "" ? 0 : `${isNegative ? "-" : ""}${digits}e${point - digits.length}`;
  return { value: new Exact(text), scale };
}

/**
 * Rounds half away from zero.
 * @throws SqlError `22003` if the value exceeds the limits of the type
 */
export function toCell(value: Decimal, scale: number): NumericCell {
  if (value.isNaN()) return NAN;
  if (!value.isFinite()) return value.isNegative() ? NEGATIVE_INFINITY : INFINITY;
  const rounded = value.dp() > scale ? value.toDP(scale, Decimal.ROUND_HALF_UP) : value;
  if (rounded.isZero()) return packNumeric({ isNegative: false, digits: "", point: 0, scale });
  const isNegative = rounded.isNegative();
  const text = rounded.toExponential();
  const first = isNegative ? 1 : 0;
  const digits = text[first] + text.slice(first + 2, text.lastIndexOf("e"));
  return packNumeric({ isNegative, digits, point: rounded.e + 1, scale });
}

/**
 * decimal.js multiplies and divides in quadratic time, which takes minutes at the limits of the
 * type. Above this product of the operands' digits, the work is done on `bigint`s.
 */
const SCHOOLBOOK_WORK_MAX = 1_000_000;

/** The digits of a finite value as an integer, and the exponent of the last one. */
function coefficientOf(value: Decimal): readonly [coefficient: bigint, exponent: number] {
  const [digits = ""] = value.toExponential().split("e");
  return [BigInt(digits.replace(".", "")), value.e - value.sd() + 1];
}

export function product(a: Decimal, b: Decimal): Decimal {
  if (!(a.sd() * b.sd() > SCHOOLBOOK_WORK_MAX)) return a.times(b);
  const [[x, xExponent], [y, yExponent]] = [coefficientOf(a), coefficientOf(b)];
  return new Exact(`${x * y}e${xExponent + yExponent}`);
}

/** The quotient, truncated to an integer. */
export function integerQuotient(a: Decimal, b: Decimal): Decimal {
  if (!((a.e - b.e) * b.sd() > SCHOOLBOOK_WORK_MAX)) return a.divToInt(b);
  const [[x, xExponent], [y, yExponent]] = [coefficientOf(a), coefficientOf(b)];
  const shift = 10n ** BigInt(Math.abs(xExponent - yExponent));
  return new Exact(String(xExponent > yExponent ? (x * shift) / y : x / (y * shift)));
}

export const remainder = (a: Decimal, b: Decimal): Decimal =>
  a.isFinite() && b.isFinite() ? a.minus(product(integerQuotient(a, b), b)) : a.mod(b);

export const divisionByZero = (): SqlError => new SqlError("22012", "division by zero");

export const add = (a: Numeric, b: Numeric): NumericCell =>
  toCell(a.value.plus(b.value), Math.max(a.scale, b.scale));

export const subtract = (a: Numeric, b: Numeric): NumericCell =>
  toCell(a.value.minus(b.value), Math.max(a.scale, b.scale));

export function multiply(a: Numeric, b: Numeric): NumericCell {
  if (a.value.e + b.value.e >= INTEGER_DIGITS_MAX) throw numericOverflow();
  return toCell(product(a.value, b.value), Math.min(a.scale + b.scale, SCALE_MAX));
}

/** The exponent and the leading digits of a value in base 10,000, in which PostgreSQL computes. */
export function leadingGroup(value: Decimal): { readonly weight: number; readonly head: number } {
  if (value.isZero()) return { weight: 0, head: 0 };
  const weight = Math.floor(value.e / 4);
  const digits = value.toSD(8, Decimal.ROUND_DOWN).toExponential(7).replace(/[-.]/g, "");
  return { weight, head: Number(digits.slice(0, value.e - 4 * weight + 1)) };
}

/** The scale of a result with about `integerDigits` digits before the decimal point. */
export const resultScale = (integerDigits: number, ...operandScales: readonly number[]): number =>
  Math.min(Math.max(SIGNIFICANT_DIGITS_MIN - integerDigits, 0, ...operandScales), RESULT_SCALE_MAX);

export function quotientScale(a: Numeric, b: Numeric): number {
  const [dividend, divisor] = [leadingGroup(a.value), leadingGroup(b.value)];
  const weight = dividend.weight - divisor.weight - (dividend.head <= divisor.head ? 1 : 0);
  return resultScale(4 * weight, a.scale, b.scale);
}

/** The quotient, correctly rounded to the scale. */
export function quotient(a: Decimal, b: Decimal, scale: number): Decimal {
  const truncated = integerQuotient(a.times(`1e${scale + 1}`), b);
  return truncated.times(`1e${-scale - 1}`).toDP(scale, Decimal.ROUND_HALF_UP);
}

function checkDivisor(a: Numeric, b: Numeric): void {
  if (b.value.isZero() && !a.value.isNaN()) throw divisionByZero();
}

export function divide(a: Numeric, b: Numeric): NumericCell {
  checkDivisor(a, b);
  if (!a.value.isFinite() || !b.value.isFinite()) return toCell(a.value.divToInt(b.value), 0);
  const scale = quotientScale(a, b);
  return toCell(quotient(a.value, b.value, scale), scale);
}

export function divideToInteger(a: Numeric, b: Numeric): NumericCell {
  checkDivisor(a, b);
  return toCell(integerQuotient(a.value, b.value), 0);
}

export function modulo(a: Numeric, b: Numeric): NumericCell {
  checkDivisor(a, b);
  return toCell(remainder(a.value, b.value), Math.max(a.scale, b.scale));
}

/** The range of the second argument of `round` and `trunc`; others count as the nearest limit. */
const clampScale = (scale: number): number =>
  Math.min(Math.max(scale, -INTEGER_DIGITS_MAX - 1), SCALE_MAX);

/** @param digits - after the decimal point; a negative number rounds to tens, hundreds and so on */
export function roundNumeric(
  cell: NumericCell,
  digits: number,
  mode: Decimal.Rounding = Decimal.ROUND_HALF_UP,
): NumericCell {
  if (!isFiniteNumeric(cell)) return cell;
  const scale = clampScale(digits);
  const parts = unpackNumeric(cell);
  if (scale >= 0 && parts.digits.length - parts.point <= scale)
    return packNumeric({ ...parts, scale });
  const { value } = toNumeric(cell);
  if (scale >= 0) return toCell(value.toDP(scale, mode), scale);
  return toCell(value.times(`1e${scale}`).toDP(0, mode).times(`1e${-scale}`), 0);
}

/**
 * Applies the modifiers of `numeric(precision, scale)`.
 * @throws SqlError `22003` if the rounded value has too many digits
 */
export function fitNumeric(cell: NumericCell, precision: number, scale: number): NumericCell {
  if (cell === NAN) return cell;
  let limit = "cannot hold an infinite value";
  if (isFiniteNumeric(cell)) {
    const rounded = roundNumeric(cell, scale);
    const { digits, point } = unpackNumeric(rounded);
    if (digits === "" || point <= precision - scale) return rounded;
    const bound = precision === scale ? "1" : `10^${precision - scale}`;
    limit = `must round to an absolute value less than ${bound}`;
  }
  const detail = `A field with precision ${precision}, scale ${scale} ${limit}.`;
  throw new SqlError("22003", "numeric field overflow", { detail });
}

/**
 * Converts a float as PostgreSQL does, which prints it with a fixed number of significant digits.
 * @param digits - 15 for `double precision`, 6 for `real`
 */
export function numericOfFloat(value: number, digits: number): NumericCell {
  if (!Number.isFinite(value)) return parseNumeric(String(value));
  // `toPrecision` rounds a tie away from zero, and C's `printf` to even.
  const longer = value.toExponential(digits);
  const rounded = longer.includes("5e")
    ? new Exact(value.toExponential(100)).toSD(digits, Decimal.ROUND_HALF_EVEN).toExponential()
    : value.toExponential(digits - 1);
  return parseNumeric(rounded).trimEnd();
}
