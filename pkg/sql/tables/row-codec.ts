import { SqlError, unsupported } from "../errors.js";
import { roundTo } from "../functions/numbers.js";
import type { Cell } from "../types/arrays.js";
import { checkInteger } from "../types/numbers.js";
import { isArray, type SqlType, typeInfo } from "../types/types.js";
import type { TableColumn } from "./definition.js";

/** One value of a row in canonical JSON. Equal values have identical encodings. */
export type EncodedValue = string;
export const ENCODED_NULL: EncodedValue = "null";

export const encodeRow = (row: readonly EncodedValue[]): string => `[${row.join(",")}]`;

/**
 * Splits an encoded row into its encoded values. It avoids `JSON.parse`, which would round large
 * integers.
 */
export function splitRow(data: string): EncodedValue[] {
  return data.match(/"(?:[^"\\]|\\.)*"|[^,[\]]+/g) ?? [];
}

/**
 * Builds an index key from the given columns.
 * @returns undefined if one is NULL, because NULLs never conflict
 */
export function indexKey(
  row: readonly EncodedValue[],
  columns: readonly number[],
): string | undefined {
  const parts = columns.map((ordinal) => row[ordinal] ?? ENCODED_NULL);
  return parts.includes(ENCODED_NULL) ? undefined : parts.join(",");
}

/** The key of the row that a unique or foreign key entry points to. */
export const rowKeyOfEntry = (data: string): string => (JSON.parse(data) as readonly [string])[0];

/**
 * Encodes a value for a column.
 * @throws SqlError if the value is out of range or too long
 */
export function encodeValue(cell: Cell, column: TableColumn): EncodedValue {
  if (cell === null) return ENCODED_NULL;
  const { type, modifiers } = column;
  if (cell instanceof Uint8Array) return `"${Buffer.from(cell).toString("hex")}"`;
  if (typeof cell === "string") {
    if (type === "varchar") return JSON.stringify(limitLength(cell, modifiers[0], type));
    // Trailing spaces are insignificant in `char(n)`.
    const isPadded = type === "bpchar";
    return JSON.stringify(
      isPadded ? limitLength(cell, modifiers[0], type).replace(/ +$/, "") : cell,
    );
  }
  if (type === "int2" || type === "int4" || type === "int8")
    return String(checkInteger(cell, type));
  if (type === "numeric") return encodeNumeric(cell, modifiers);
  if (type === "float4") return encodeFloat(Math.fround(Number(cell)));
  if (type === "float8") return encodeFloat(Number(cell));
  if (typeof cell !== "bigint")
    throw new SqlError("22003", `${typeInfo(type).displayName} out of range`);
  return String(type.startsWith("time") ? rounded(cell, modifiers[0]) : cell);
}

/**
 * Enforces a length limit. As in PostgreSQL, only excess trailing spaces are truncated silently.
 */
function limitLength(text: string, lengthMax: number | undefined, type: SqlType): string {
  if (lengthMax === undefined || text.length <= lengthMax) return text;
  const characters = [...text];
  if (characters.slice(lengthMax).every((one) => one === " "))
    return characters.slice(0, lengthMax).join("");
  throw new SqlError(
    "22001",
    `value too long for type ${typeInfo(type).displayName}(${lengthMax})`,
  );
}

function rounded(micros: bigint, digits = 6): bigint {
  const unit = 10n ** BigInt(6 - digits);
  const half = unit / 2n;
  const up = micros >= 0n ? micros + half : micros - half;
  return (up / unit) * unit;
}

function encodeNumeric(
  cell: bigint | number,
  [precision, scale = 0]: readonly number[],
): EncodedValue {
  if (precision === undefined) return encodeNumber(cell);
  const value = roundTo(cell, BigInt(scale));
  if (Math.abs(Number(value)) < 10 ** (precision - scale)) return encodeNumber(value);
  const detail = `A field with precision ${precision}, scale ${scale} must round to an absolute value less than 10^${precision - scale}.`;
  throw new SqlError("22003", "numeric field overflow", { detail });
}

/**
 * Encodes a number, writing an integral value without a fraction so that the equal `numeric` values
 * 1 and 1.0 have the same encoding.
 */
const encodeNumber = (value: bigint | number) =>
  typeof value === "bigint" || Number.isSafeInteger(value)
    ? String(BigInt(value))
    : encodeFloat(value);

function encodeFloat(value: number): EncodedValue {
  if (!Number.isFinite(value)) return value > 0 ? "9e999" : "-9e999";
  const text = Object.is(value, -0) ? "0" : String(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

/** Types in which equal values can have different encodings. */
const NON_CANONICAL_TYPES = new Set<SqlType>(["json", "jsonb", "interval"]);

/** @throws SqlError `0A000` if the column's type has no canonical encoding to use in a key */
export function checkKeyColumn({ name, type }: TableColumn): void {
  if (!NON_CANONICAL_TYPES.has(type) && !isArray(type)) return;
  throw unsupported(`A unique column of the type ${typeInfo(type).displayName} ("${name}")`);
}
