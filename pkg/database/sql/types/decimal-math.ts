/** Roots, logarithms and powers of `numeric`, correctly rounded at PostgreSQL 15's result scales. */
import { Decimal } from "decimal.js";
import { SqlError, unsupported } from "../errors.ts";
import {
  divisionByZero,
  Exact,
  leadingGroup,
  type Numeric,
  RESULT_SCALE_MAX,
  resultScale,
  SIGNIFICANT_DIGITS_MIN,
  toCell,
} from "./decimal.ts";
import { INTEGER_DIGITS_MAX, NAN, type NumericCell, numericOverflow } from "./numeric.ts";

/** Truncates, so that the final rounding is the only one. Each use sets the precision. */
const Inexact = Decimal.clone({ rounding: Decimal.ROUND_DOWN });
const GUARD_DIGITS = 4;
/** A computation cannot be canceled, so the digits of its result are limited. */
const ROOT_DIGITS_MAX = 20_000;
/** decimal.js knows ln(10) to 1,025 digits, and needs some of them as guard digits. */
const LOGARITHM_DIGITS_MAX = 980;
/** `exp` overflows from this argument on. */
const EXPONENT_MAX = 6_000;

/** Returns the value in a form whose operations give this many significant digits. */
function withDigits(value: Decimal, digits: number, max: number): Decimal {
  if (digits > max)
    throw unsupported(`A root, logarithm or power with more than ${max} significant digits`);
  Inexact.set({ precision: Math.max(digits, 1) + GUARD_DIGITS });
  return new Inexact(value);
}

export const negativeRoot = (): SqlError =>
  new SqlError("2201F", "cannot take square root of a negative number");

export const invalidLogarithm = (isZero: boolean): SqlError =>
  new SqlError("2201E", `cannot take logarithm of ${isZero ? "zero" : "a negative number"}`);

export const zeroToNegativePower = (): SqlError =>
  new SqlError("2201F", "zero raised to a negative power is undefined");

export const complexPower = (): SqlError =>
  new SqlError("2201F", "a negative number raised to a non-integer power yields a complex result");

export function rootAtScale(value: Decimal, scale: number): NumericCell {
  const digits = Math.ceil((value.e + 1) / 2) + scale;
  return toCell(withDigits(value, digits, ROOT_DIGITS_MAX).sqrt(), scale);
}

export function squareRoot({ value, scale }: Numeric): NumericCell {
  if (value.lt(0)) throw negativeRoot();
  if (!value.isFinite()) return toCell(value, 0);
  return rootAtScale(value, resultScale(2 * leadingGroup(value).weight + 1, scale));
}

export function exponential({ value, scale }: Numeric): NumericCell {
  if (!value.isFinite()) return toCell(new Exact(Math.exp(value.toNumber())), 0);
  if (value.gte(EXPONENT_MAX)) throw numericOverflow();
  const magnitude = Math.trunc(Math.max(value.toNumber(), -EXPONENT_MAX) * Math.LOG10E);
  const result = resultScale(magnitude, scale);
  if (magnitude < -result - 1) return toCell(new Exact(0), result);
  return toCell(withDigits(value, magnitude + 1 + result, ROOT_DIGITS_MAX).exp(), result);
}

/** The natural logarithm of a positive finite value, with a double's precision. */
function approximateLn(value: Decimal): number {
  if (value.gte(0.9) && value.lte(1.1)) return Math.log1p(value.minus(1).toNumber());
  return Math.log(value.times(`1e${-value.e}`).toNumber()) + value.e * Math.LN10;
}

/** PostgreSQL's estimate of the decimal exponent of the natural logarithm. */
function lnMagnitude(value: Decimal): number {
  if (value.gte(0.9) && value.lte(1.1)) return value.minus(1).e;
  return Math.trunc(Math.log10(Math.abs(approximateLn(value))));
}

function checkPositive(...values: readonly Decimal[]): void {
  if (values.some((value) => value.lt(0))) throw invalidLogarithm(false);
  if (values.some((value) => value.isZero())) throw invalidLogarithm(true);
}

export function naturalLogarithm({ value, scale }: Numeric): NumericCell {
  checkPositive(value);
  if (!value.isFinite()) return toCell(value, 0);
  const magnitude = lnMagnitude(value);
  const result = resultScale(magnitude, scale);
  return toCell(withDigits(value, magnitude + 1 + result, LOGARITHM_DIGITS_MAX).ln(), result);
}

export function logarithm(base: Numeric, { value, scale }: Numeric): NumericCell {
  if (base.value.isNaN() || value.isNaN()) return NAN;
  checkPositive(base.value, value);
  if (!base.value.isFinite()) return value.isFinite() ? toCell(new Exact(0), 0) : NAN;
  if (!value.isFinite()) return toCell(value, 0);
  if (base.value.eq(1)) throw divisionByZero();
  const magnitude = lnMagnitude(value) - lnMagnitude(base.value);
  const result = resultScale(magnitude, base.scale, scale);
  const dividend = withDigits(value, magnitude + 4 + result, LOGARITHM_DIGITS_MAX).ln();
  return toCell(dividend.div(new Inexact(base.value).ln()), result);
}

export function power(base: Numeric, exponent: Numeric): NumericCell {
  const [x, y] = [base.value, exponent.value];
  if (x.isZero() && y.lt(0)) throw zeroToNegativePower();
  if (x.lt(0) && y.isFinite() && !y.isInteger()) throw complexPower();
  if (!x.isFinite() || !y.isFinite()) return toCell(new Exact(specialPower(x, y)), 0);
  const isSmallInteger = y.isInteger() && y.gte(-(2 ** 31)) && y.lt(2 ** 31);
  const integerScale = resultScale(0, base.scale);
  if (y.isZero()) return toCell(new Exact(1), integerScale);
  if (x.isZero()) return toCell(x, isSmallInteger ? integerScale : SIGNIFICANT_DIGITS_MIN);
  const ln = y.times(approximateLn(x.abs())).toNumber();
  const magnitude = Math.trunc(ln * Math.LOG10E);
  if (isSmallInteger ? magnitude > INTEGER_DIGITS_MAX : ln >= EXPONENT_MAX) throw numericOverflow();
  const scale = isSmallInteger ? integerScale : resultScale(magnitude, base.scale, exponent.scale);
  if (magnitude < -Math.min(scale, RESULT_SCALE_MAX) - 1) return toCell(new Exact(0), scale);
  // An exact power has no more digits than all its factors together.
  const exactDigits = isSmallInteger && y.gt(0) ? x.sd() * y.toNumber() : Infinity;
  const digits = Math.min(
    magnitude + 1 + scale,
    x.abs().eq(`1e${x.e}`) && y.isInt() ? 1 : exactDigits,
  );
  const max = isSmallInteger ? ROOT_DIGITS_MAX : LOGARITHM_DIGITS_MAX;
  return toCell(withDigits(x, digits, max).pow(y), scale);
}

/** A power with an operand that is NaN or infinite, by the rules of POSIX. */
function specialPower(x: Decimal, y: Decimal): number {
  if (x.eq(1) || y.isZero()) return 1;
  if (x.isNaN() || y.isNaN()) return Number.NaN;
  if (x.isFinite()) {
    if (x.eq(-1)) return 1;
    return x.abs().gt(1) === y.gt(0) ? Infinity : 0;
  }
  if (y.lt(0)) return 0;
  return x.lt(0) && y.isFinite() && !y.mod(2).isZero() ? -Infinity : Infinity;
}
