import { ValueError } from "./error.ts";

/** A 64-bit integer: a `number` up to 2^53 - 1 (never -0), and a `bigint` beyond. */
export type Integer = number | bigint;

/**
 * Boxes a FLOAT that a plain `number` could not distinguish from an INTEGER: an integral value up
 * to 2^53 - 1, or -0. Every other FLOAT is a plain `number`. `float` picks the representation.
 */
export class Float {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }

  get kind(): "float" {
    return "float";
  }

  toJSON(): number {
    return this.value;
  }
}

export function float(value: number): number | Float {
  return Number.isSafeInteger(value) ? new Float(value) : value;
}

/**
 * Converts a FLOAT without a fraction to an INTEGER, and returns any other value unchanged. The
 * JavaScript driver sends every `number` as a FLOAT.
 */
export function integerIfWhole<T>(value: T | Float): T | number {
  return value instanceof Float ? value.value + 0 : value;
}

const INTEGER_MIN = -(2n ** 63n);
const INTEGER_MAX = 2n ** 63n - 1n;

/** @throws ValueError `ARITHMETIC` if the value does not fit in 64 bits */
export function integer(value: bigint): Integer {
  const small = Number(value);
  if (Number.isSafeInteger(small)) return small;
  if (value < INTEGER_MIN || value > INTEGER_MAX)
    throw new ValueError("ARITHMETIC", `integer overflow: ${value} does not fit into 64 bits`);
  return value;
}

/** Converts an INTEGER or FLOAT to a `number`. An INTEGER above 2^53 - 1 is rounded. */
export function toNumber(value: number | bigint | Float): number {
  if (typeof value === "number") return value;
  return typeof value === "bigint" ? Number(value) : value.value;
}

/**
 * Formats a FLOAT as `toString` and concatenation do: always with a decimal point or an exponent.
 */
export function formatFloat(value: number): string {
  if (Object.is(value, -0)) return "-0.0";
  if (!Number.isFinite(value)) return String(value);
  const size = Math.abs(value);
  if (size !== 0 && (size < 1e-3 || size >= 1e7)) {
    const [digits = "", exponent = ""] = value.toExponential().split("e");
    const mantissa = digits.includes(".") ? digits : `${digits}.0`;
    return `${mantissa}E${exponent.replace("+", "")}`;
  }
  const text = String(value);
  return text.includes(".") ? text : `${text}.0`;
}

export const isInteger = (value: Integer | Float): value is Integer =>
  typeof value === "bigint" || Number.isSafeInteger(value);

/**
 * Converts a number to the exact fraction of its shortest decimal form: 0.1 is 1/10, not the
 * nearest binary value.
 */
export function fraction(value: Integer | Float): {
  readonly numerator: bigint;
  readonly denominator: bigint;
} {
  if (isInteger(value)) return { numerator: BigInt(value), denominator: 1n };
  const number = toNumber(value);
  if (!Number.isFinite(number))
    throw new ValueError("ARITHMETIC", `a duration requires a finite number, not ${number}`);
  const [digits = "", exponent = "0"] = number.toExponential().split("e");
  const [whole = "", decimals = ""] = digits.split(".");
  const power = Number(exponent) - decimals.length;
  const numerator = BigInt(whole + decimals);
  return power >= 0
    ? { numerator: numerator * 10n ** BigInt(power), denominator: 1n }
    : { numerator, denominator: 10n ** BigInt(-power) };
}

export type Numeric = Integer | Float;

export const isNumeric = (value: unknown): value is Numeric =>
  typeof value === "number" || typeof value === "bigint" || value instanceof Float;
