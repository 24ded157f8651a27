import { SqlError } from "../errors.js";

/** Formats a double as PostgreSQL does, with the shortest digits that round-trip. */
export function floatText(value: number): string {
  if (Number.isNaN(value)) return "NaN";
  if (!Number.isFinite(value)) return value > 0 ? "Infinity" : "-Infinity";
  return formatFloat(value, value.toExponential(), 15);
}

/** Formats a `real` with the shortest digits that round-trip in single precision. */
export function realText(value: number): string {
  const single = Math.fround(value);
  if (!Number.isFinite(single)) return floatText(single);
  for (let digits = 0; digits < 9; digits += 1) {
    const text = single.toExponential(digits);
    if (Math.fround(Number(text)) === single) return formatFloat(Number(text), text, 6);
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

/**
 * Formats a `numeric`. A value with a fraction is stored as a double, so it is shown with at most
 * 15 significant digits.
 */
export function numericText(value: number | bigint): string {
  if (typeof value === "bigint") return String(value);
  if (!Number.isFinite(value)) return floatText(value);
  const text = decimalDigits(String(Number(value.toPrecision(15))));
  return text === "-0" ? "0" : text;
}

/**
 * Pads a number with trailing zeros.
 * @param scale - digits after the decimal point; undefined leaves the string unchanged
 */
export function padScale(text: string, scale: number | undefined): string {
  if (scale === undefined || !/^-?\d/.test(text)) return text;
  const [, fraction = ""] = text.split(".");
  if (fraction.length >= scale) return text;
  const point = fraction === "" ? "." : "";
  return text + point + "0".repeat(scale - fraction.length);
}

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
export function checkInteger(value: bigint | number, type: "int2" | "int4" | "int8"): bigint {
  const [min, max, typeName] = BOUNDS[type];
  // A double is rejected too: SQLite returns one when 64-bit integer arithmetic overflows.
  if (typeof value === "bigint" && value >= min && value <= max) return value;
  throw new SqlError("22003", `${typeName} out of range`);
}

/** @throws SqlError `22P02` if the string is not an integer */
export function parseInteger(text: string, type: "int2" | "int4" | "int8"): bigint {
  if (!/^\s*[+-]?\d+\s*$/.test(text)) throw invalidInput(text, BOUNDS[type][2]);
  const value = BigInt(text.trim().replace("+", ""));
  const [min, max, typeName] = BOUNDS[type];
  if (value >= min && value <= max) return value;
  throw new SqlError("22003", `value "${text}" is out of range for type ${typeName}`);
}

/** @throws SqlError `22P02` if the string is not a number */
export function parseFloatText(text: string, typeName: string): number {
  const input = text.trim().toLowerCase();
  if (/^[+-]?inf(inity)?$/.test(input))
    return input.startsWith("-") ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  if (input === "nan") return Number.NaN;
  if (!/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/.test(input)) throw invalidInput(text, typeName);
  return Number(input);
}

export const invalidInput = (text: string, typeName: string) =>
  new SqlError("22P02", `invalid input syntax for type ${typeName}: "${text}"`);
