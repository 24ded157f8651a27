/**
 * The representation of `numeric` in SQLite: a string whose binary order is the order of the
 * values. Its form is `/`, a class character and, for a finite value other than zero, the exponent
 * and the significant digits, both complemented if the value is negative. One trailing space stands
 * for each trailing zero of the fraction. Under SQLite's RTRIM collation 1.5 and 1.50 are therefore
 * equal in comparisons, groups and indexes, and each still keeps its display scale.
 */
import { SqlError } from "../errors.ts";
import { invalidInput } from "./numbers.ts";

/** A `numeric` value in the representation above. */
export type NumericCell = string;

export const NEGATIVE_INFINITY: NumericCell = "/0";
const NEGATIVE = "/1";
export const ZERO: NumericCell = "/2";
const POSITIVE = "/3";
export const INFINITY: NumericCell = "/4";
export const NAN: NumericCell = "/5";

/** PostgreSQL's limits on the digits before and after the decimal point. */
export const INTEGER_DIGITS_MAX = 131_072;
export const SCALE_MAX = 16_383;

const EXPONENT_CHARS = 4;
const EXPONENT_BIAS = 18 * 36 ** (EXPONENT_CHARS - 1);
const DIGITS_START = POSITIVE.length + EXPONENT_CHARS;
/** Sorts after every digit, so that -1.2 is greater than -1.23. */
const NEGATIVE_END = ":";

/** A finite value: `0.digits` times ten to the power of `point`. */
export interface NumericParts {
  readonly isNegative: boolean;
  /** Without leading and trailing zeros; empty for zero. */
  readonly digits: string;
  readonly point: number;
  /** The number of digits shown after the decimal point. */
  readonly scale: number;
}

const SPECIAL_TEXTS: Readonly<Record<NumericCell, string>> = {
  [NEGATIVE_INFINITY]: "-Infinity",
  [INFINITY]: "Infinity",
  [NAN]: "NaN",
};

export const isFiniteNumeric = (cell: NumericCell): boolean =>
  cell !== NAN && cell !== INFINITY && cell !== NEGATIVE_INFINITY;

export const numericOverflow = (): SqlError =>
  new SqlError("22003", "value overflows numeric format");

function complement(digits: string): string {
  let result = "";
  for (let at = 0; at < digits.length; at += 1) result += 57 - digits.charCodeAt(at);
  return result;
}

/** @throws SqlError `22003` if the value exceeds the limits of the type */
export function packNumeric({ isNegative, digits, point, scale }: NumericParts): NumericCell {
  if (scale > SCALE_MAX) throw numericOverflow();
  if (digits === "") return ZERO + " ".repeat(scale);
  if (point > INTEGER_DIGITS_MAX) throw numericOverflow();
  const padding = " ".repeat(scale - Math.max(digits.length - point, 0));
  if (!isNegative) return POSITIVE + (EXPONENT_BIAS + point).toString(36) + digits + padding;
  const exponent = (EXPONENT_BIAS - point).toString(36);
  return NEGATIVE + exponent + complement(digits) + NEGATIVE_END + padding;
}

/** @param cell - a finite value */
export function unpackNumeric(cell: NumericCell): NumericParts {
  const body = cell.trimEnd();
  const padding = cell.length - body.length;
  if (body === ZERO) return { isNegative: false, digits: "", point: 0, scale: padding };
  const isNegative = body.startsWith(NEGATIVE);
  const exponent = Number.parseInt(body.slice(POSITIVE.length, DIGITS_START), 36) - EXPONENT_BIAS;
  const digits = isNegative ? complement(body.slice(DIGITS_START, -1)) : body.slice(DIGITS_START);
  const point = isNegative ? -exponent : exponent;
  return { isNegative, digits, point, scale: Math.max(digits.length - point, 0) + padding };
}

const DECIMAL = /^([+-]?)(?:(\d+)(?:\.(\d*))?|\.(\d+))(?:e([+-]?\d+))?$/i;
/** PostgreSQL rejects a larger exponent even if the digits are all zero. */
const EXPONENT_MAX = 2 ** 30 - 2;

/** @throws SqlError `22P02` if the string is not a number, `22003` if it is out of range */
export function parseNumeric(text: string): NumericCell {
  const input = text.trim();
  const match = DECIMAL.exec(input);
  if (match === null) {
    if (/^nan$/i.test(input)) return NAN;
    if (!/^[+-]?inf(inity)?$/i.test(input)) throw invalidInput(text, "numeric");
    return input.startsWith("-") ? NEGATIVE_INFINITY : INFINITY;
  }
  const integer = match[2] ?? "";
  const fraction = match[3] ?? match[4] ?? "";
  const exponent = Number(match[5] ?? 0);
  if (Math.abs(exponent) > EXPONENT_MAX) throw numericOverflow();
  const all = integer + fraction;
  let [start, end] = [0, all.length];
  while (all[start] === "0") start += 1;
  while (end > start && all[end - 1] === "0") end -= 1;
  return packNumeric({
    isNegative: match[1] === "-",
    digits: all.slice(start, end),
    point: integer.length - start + exponent,
    scale: Math.max(fraction.length - exponent, 0),
  });
}

export function numericText(cell: NumericCell): string {
  if (!isFiniteNumeric(cell)) return SPECIAL_TEXTS[cell] as string;
  const { isNegative, digits, point, scale } = unpackNumeric(cell);
  const integer = point > 0 ? digits.slice(0, point).padEnd(point, "0") : "0";
  const sign = isNegative ? "-" : "";
  if (scale === 0) return sign + integer;
  const fraction = point >= 0 ? digits.slice(point) : "0".repeat(-point) + digits;
  return `${sign}${integer}.${fraction.padEnd(scale, "0")}`;
}

export const numericOfInteger = (value: bigint): NumericCell => parseNumeric(String(value));

/** The nearest double, which may be infinite. */
export function numericToDouble(cell: NumericCell): number {
  if (!isFiniteNumeric(cell)) return Number(SPECIAL_TEXTS[cell]);
  const { isNegative, digits, point } = unpackNumeric(cell);
  return Number(`${isNegative ? "-" : ""}0.${digits}0e${point}`);
}

/** The value as a `bigint`; undefined if it has a fraction or does not fit in 64 bits. */
export function numericToInt8(cell: NumericCell): bigint | undefined {
  if (!isFiniteNumeric(cell)) return undefined;
  const { isNegative, digits, point } = unpackNumeric(cell);
  if (digits.length > point || point > 19) return undefined;
  const value = BigInt(`${isNegative ? "-" : ""}0${digits.padEnd(point, "0")}`);
  return BigInt.asIntN(64, value) === value ? value : undefined;
}

/**
 * The value in units of ten to the power of `-scale`.
 * @param truncates - drop further digits, instead of failing
 * @throws SqlError `0A000` unless that is an integer of at most 18 digits
 */
export function numericUnits(cell: NumericCell, scale: number, truncates: boolean): bigint {
  const parts = isFiniteNumeric(cell) ? unpackNumeric(cell) : undefined;
  if (parts?.digits === "") return 0n;
  const length = (parts?.point ?? Infinity) + scale;
  if (parts === undefined || length > 18 || (!truncates && parts.digits.length > length))
    throw new SqlError(
      "0A000",
      `a RANGE offset with the value ${numericText(cell)}: not supported`,
      {
        hint: "cast the ORDER BY value to numeric(18, s), or to double precision",
      },
    );
  const units = BigInt(`0${parts.digits.padEnd(length, "0").slice(0, Math.max(length, 0))}`);
  return parts.isNegative ? -units : units;
}

/** -1, 0 or 1. NaN counts as positive, because it sorts last. */
export function numericSign(cell: NumericCell): number {
  if (cell < ZERO) return -1;
  return cell < POSITIVE ? 0 : 1;
}
