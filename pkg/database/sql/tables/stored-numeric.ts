/**
 * `numeric` in stored rows. From format level 6 on, a value is stored as its `NumericCell`. Before,
 * it was a JSON number: a 64-bit integer, or a double that was shown with 15 significant digits. A
 * row can hold either form until its table has been converted.
 */
import { floatJson, type Item, packItems } from "../types/arrays.ts";
import { roundNumeric } from "../types/decimal.ts";
import { jsonMembers } from "../types/json.ts";
import {
  isFiniteNumeric,
  NAN,
  type NumericCell,
  numericToDouble,
  numericToInt8,
  parseNumeric,
  unpackNumeric,
} from "../types/numeric.ts";

/**
 * The cell's leading slash is escaped, which `JSON.stringify` never does. An encoded `numeric` is
 * therefore distinguishable from every encoded string without the table's definition.
 */
const EXACT_PREFIX = '"\\/';

export const encodeExact = (cell: NumericCell): string => `"\\${cell}"`;

/** @returns undefined if the encoded value is not a `numeric` of format level 6 */
export const decodeExact = (encoded: string): NumericCell | undefined =>
  encoded.startsWith(EXACT_PREFIX) ? encoded.slice(2, -1) : undefined;

/**
 * The value's part of an index key, which is the same for all its scales. It is also how the value
 * was encoded before format level 6, if it could be, so that keys and references of both forms match.
 */
export function numericKey(cell: NumericCell): string {
  if (!isFiniteNumeric(cell)) return cell === NAN ? '"NaN"' : floatJson(numericToDouble(cell));
  const integer = numericToInt8(cell);
  if (integer !== undefined) return String(integer);
  // This is the layout of JavaScript's `String(number)`.
  const { isNegative, digits, point } = unpackNumeric(cell);
  const sign = isNegative ? "-" : "";
  if (point > 21 || point <= -6) {
    const fraction = digits.length > 1 ? `.${digits.slice(1)}` : "";
    return `${sign}${digits[0]}${fraction}e${point > 0 ? "+" : ""}${point - 1}`;
  }
  if (point <= 0) return `${sign}0.${"0".repeat(-point)}${digits}`;
  return `${sign}${digits.slice(0, point).padEnd(point, "0")}.${digits.slice(point) || "0"}`;
}

const toNumber = (encoded: string): bigint | number =>
  /^-?\d+$/.test(encoded) ? BigInt(encoded) : Number(encoded);

function atLeastScale(text: string, scale: number): NumericCell {
  const cell = parseNumeric(text).trimEnd();
  return isFiniteNumeric(cell) && unpackNumeric(cell).scale < scale
    ? roundNumeric(cell, scale)
    : cell;
}

/**
 * The value that a JSON number has always been shown as.
 * @param scale - the column's declared scale, or 0
 */
export const shownNumeric = (stored: bigint | number | string, scale: number): NumericCell => {
  const value = typeof stored === "string" ? toNumber(stored) : stored;
  return atLeastScale(
    String(typeof value === "bigint" ? value : Number(value.toPrecision(15))),
    scale,
  );
};

/** The value with all digits of the JSON number. */
export const fullNumeric = (encoded: string, scale: number): NumericCell =>
  atLeastScale(String(toNumber(encoded)), scale);

function storedItems(json: string): readonly Item[] {
  return jsonMembers(json).map(([, source]) => {
    if (source.startsWith("[")) return storedItems(source);
    return source === "null" || source.startsWith('"')
      ? JSON.parse(source)
      : shownNumeric(source, 0);
  });
}

/** Begins a `jsonb` value of format level 6. No earlier one begins with white space. */
export const EXACT_JSONB_PREFIX = " ";

/** Before format level 6, a fraction was shown as the shortest form of its double, however it was stored. */
const shownJsonb = (json: string): string =>
  json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+[.e][\d.e+-]*/gi, (token) =>
    token.startsWith('"') ? token : JSON.stringify(Number(token)),
  );

/** The SQLite functions that read a column in which JSON numbers may remain. */
export const STORED_NUMERIC_FUNCTIONS = {
  stored_numeric: (stored: bigint | number | string, scale: bigint): NumericCell =>
    typeof stored === "string" ? stored : shownNumeric(stored, Number(scale)),
  stored_jsonb: (json: string): string =>
    json.startsWith(EXACT_JSONB_PREFIX) ? json.slice(EXACT_JSONB_PREFIX.length) : shownJsonb(json),
  stored_numerics: (json: string): string => packItems(storedItems(json)),
};
