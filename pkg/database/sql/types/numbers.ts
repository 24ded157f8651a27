import { Decimal } from "decimal.js";
import { SqlError } from "../errors.ts";

export type IntegerType = "int2" | "int4" | "int8";
export type FloatType = "float4" | "float8";

/**
 * A float as SQLite represents it. SQLite would turn NaN into NULL, so NaN is a string. As in
 * PostgreSQL, it then equals itself and is greater than every number.
 */
export type FloatCell = number | "NaN";

export const floatCell = (value: number): FloatCell => (Number.isNaN(value) ? "NaN" : value);

/** Formats a double as PostgreSQL does, with the shortest digits that round-trip. */
export function floatText(value: number): string {
  if (Number.isNaN(value)) return "NaN";
  if (!Number.isFinite(value)) return value > 0 ? "Infinity" : "-Infinity";
  let text = value.toExponential();
  if (Math.abs(value) > Number.MAX_SAFE_INTEGER)
    for (let digits = text.indexOf("e") - 2; isTie(text, Number); digits += 1)
      text = value.toExponential(Math.max(digits, 1));
  return formatFloat(value, text, 15);
}

/**
 * Whether an integer lies exactly between two floats. PostgreSQL never prints such a number,
 * although it reads back correctly: 1e23 is shown as 9.999999999999999e+22.
 */
function isTie(exponential: string, read: (text: string) => number): boolean {
  const integer = BigInt(decimalDigits(exponential.replace("-", "")));
  return read(`${integer}.1`) !== read(`${integer - 1n}.9`);
}

/** Formats a `real` with the shortest digits that round-trip in single precision. */
export function realText(value: number): string {
  const single = Math.fround(value);
  if (!Number.isFinite(single) || single === 0) return floatText(single);
  for (let digits = 0; digits < 9; digits += 1) {
    const text = single.toExponential(digits);
    if (nearestSingle(text) !== single) continue;
    if (Math.abs(single) <= 2 ** 24 || !isTie(text, nearestSingle))
      return formatFloat(Number(text), text, 6);
  }
  return floatText(single);
}

function formatFloat(value: number, exponential: string, integerDigitsMax: number): string {
  const [digits, power] = exponential.split("e") as [string, string];
  const exponent = Number(power);
  if (exponent >= -4 && exponent < integerDigitsMax) return plainText(value);
  const sign = exponent < 0 ? "-" : "+";
  return `${digits}e${sign}${String(Math.abs(exponent)).padStart(2, "0")}`;
}

const plainText = (value: number) => (Object.is(value, -0) ? "-0" : decimalDigits(String(value)));

/** Converts exponent notation to plain decimal notation. */
function decimalDigits(text: string): string {
  const [digits, power] = text.split("e") as [string, string?];
  if (power === undefined) return digits;
  const sign = digits.startsWith("-") ? "-" : "";
  const [integer = "", fraction = ""] = digits.replace("-", "").split(".");
  const exponent = Number(power);
  if (exponent < 0) return `${sign}0.${"0".repeat(-exponent - 1)}${integer}${fraction}`;
  return `${sign}${integer}${fraction.padEnd(exponent, "0")}`;
}

const BOUNDS = {
  int2: [-(2n ** 15n), 2n ** 15n - 1n, "smallint"],
  int4: [-(2n ** 31n), 2n ** 31n - 1n, "integer"],
  int8: [-(2n ** 63n), 2n ** 63n - 1n, "bigint"],
} as const;

/** @throws SqlError `22003` if the value is out of range for the type */
export function checkInteger(value: bigint | number, type: IntegerType): bigint {
  const [min, max, typeName] = BOUNDS[type];
  // A double is rejected too: SQLite returns one when 64-bit integer arithmetic overflows.
  if (typeof value === "bigint" && value >= min && value <= max) return value;
  throw new SqlError("22003", `${typeName} out of range`);
}

/** @throws SqlError `22P02` if the string is not an integer */
export function parseInteger(text: string, type: IntegerType): bigint {
  if (!/^\s*[+-]?\d+\s*$/.test(text)) throw invalidInput(text, BOUNDS[type][2]);
  const value = BigInt(text.trim().replace("+", ""));
  const [min, max, typeName] = BOUNDS[type];
  if (value >= min && value <= max) return value;
  throw new SqlError("22003", `value "${text}" is out of range for type ${typeName}`);
}

/** @throws SqlError `22P02` if the string is not a number, `22003` if it is out of range */
export function parseFloatText(text: string, type: FloatType): FloatCell {
  const typeName = type === "float4" ? "real" : "double precision";
  const input = text.trim().toLowerCase();
  if (!/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/.test(input)) {
    if (/^[+-]?nan$/.test(input)) return "NaN";
    if (!/^[+-]?inf(inity)?$/.test(input)) throw invalidInput(text, typeName);
    return input.startsWith("-") ? -Infinity : Infinity;
  }
  const value = type === "float4" ? nearestSingle(input) : Number(input);
  if (Number.isFinite(value) && (value !== 0 || !/^[^e]*[1-9]/.test(input))) return value;
  throw new SqlError("22003", `"${text}" is out of range for type ${typeName}`);
}

/** Rounding to a double first can produce a tie between two singles that the input is not. */
export function nearestSingle(decimal: string): number {
  const double = Number(decimal);
  const [below, above] = [1 - Number.EPSILON, 1 + Number.EPSILON].map((factor) =>
    Math.fround(double * factor),
  );
  if (below === above) return Math.fround(double);
  const side = new Decimal(decimal).abs().cmp(exactValue(double).abs());
  return (side === 0 ? Math.fround(double) : side < 0 ? below : above) as number;
}

const Unrounded = Decimal.clone({ precision: 2_000 });

/** The exact value of a finite double. */
function exactValue(value: number): Decimal {
  const view = new DataView(new ArrayBuffer(8));
  view.setFloat64(0, Math.abs(value));
  const bits = view.getBigUint64(0);
  const exponent = Number(bits >> 52n);
  const mantissa = BigInt.asUintN(52, bits) + (exponent === 0 ? 0n : 2n ** 52n);
  const size = Unrounded.pow(2, Math.max(exponent, 1) - 1075).times(String(mantissa));
  return value < 0 ? size.neg() : size;
}

export const invalidInput = (text: string, typeName: string) =>
  new SqlError("22P02", `invalid input syntax for type ${typeName}: "${text}"`);
