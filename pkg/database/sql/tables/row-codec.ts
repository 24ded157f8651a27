import { SqlError, unsupported } from "../errors.ts";
import { type Cell, floatJson, type Item, isList, unpackItems } from "../types/arrays.ts";
import { withoutPadding } from "../types/characters.ts";
import { roundMicros, roundTimestamp } from "../types/datetime.ts";
import { fitNumeric } from "../types/decimal.ts";
import { toJsonb } from "../types/json.ts";
import { checkInteger } from "../types/numbers.ts";
import { type NumericCell, numericText } from "../types/numeric.ts";
import { elementOf, isArray, type SqlType, typeInfo } from "../types/types.ts";
import type { TableColumn } from "./definition.ts";
import {
  decodeExact,
  EXACT_JSONB_PREFIX,
  encodeExact,
  fullNumeric,
  numericKey,
} from "./stored-numeric.ts";

/** One value of a row in JSON. Equal values have the same `keyPart`. */
export type EncodedValue = string;
export const ENCODED_NULL: EncodedValue = "null";

export const encodeRow = (row: readonly EncodedValue[]): string => `[${row.join(",")}]`;

/** Avoids `JSON.parse`, which would round large integers. */
export function splitRow(data: string): EncodedValue[] {
  return data.match(/"(?:[^"\\]|\\.)*"|[^,[\]]+/g) ?? [];
}

/** The value as it appears in an index key: without the scale of a `numeric` or the sign of zero. */
export function keyPart(encoded: EncodedValue): string {
  const numeric = decodeExact(encoded);
  if (numeric !== undefined) return numericKey(numeric);
  return encoded === NEGATIVE_ZERO ? "0.0" : encoded;
}

const NEGATIVE_ZERO: EncodedValue = floatJson(-0);

/** The value as an error message shows it. */
export function formatValue(encoded: EncodedValue): string {
  const numeric = decodeExact(encoded);
  if (numeric !== undefined) return numericText(numeric);
  return /^".*"$/s.test(encoded) ? JSON.parse(encoded) : encoded;
}

/**
 * Builds an index key from the given columns.
 * @returns undefined if one is NULL, because NULLs never conflict
 */
export function indexKey(
  row: readonly EncodedValue[],
  columns: readonly number[],
): string | undefined {
  const parts = columns.map((ordinal) => keyPart(row[ordinal] ?? ENCODED_NULL));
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
  const { type } = column;
  if (cell instanceof Uint8Array) return `"${Buffer.from(cell).toString("hex")}"`;
  if (type === "numeric") return encodeNumeric(cell as NumericCell, column);
  if (type === "float4" || type === "float8") return encodeFloat(Number(cell), column);
  if (typeof cell === "string") return JSON.stringify(storedString(cell, column));
  if (type === "int2" || type === "int4" || type === "int8")
    return String(checkInteger(cell, type));
  if (typeof cell !== "bigint")
    throw new SqlError("22003", `${typeInfo(type).displayName} out of range`);
  return String(storedInteger(cell, column));
}

const NUL_ESCAPE = /(?<!\\)(?:\\\\)*\\u0000/;

export const hasNul = (text: string, type: SqlType): boolean =>
  isArray(type) ? NUL_ESCAPE.test(text) : text.includes("\0");

/**
 * A string of the graph may contain NUL, which PostgreSQL cannot restore from a dump.
 * @throws SqlError `22021`
 */
export function checkNoNul(text: string, { name, type }: TableColumn): void {
  if (!hasNul(text, type)) return;
  throw new SqlError("22021", `column "${name}" cannot store NUL; nothing was written`, {
    hint: "remove it with regexp_replace(value, '\\x00', '', 'g'), or use the type bytea",
    column: name,
  });
}

/** Encodes the value of a referenced column for a referencing column, whose scale may differ. */
export function recodeValue(encoded: EncodedValue, column: TableColumn): EncodedValue {
  if (column.type !== "numeric" || encoded === ENCODED_NULL) return encoded;
  return encodeNumeric(decodeExact(encoded) ?? fullNumeric(encoded, 0), column);
}

function storedString(text: string, column: TableColumn): string {
  const { type, modifiers } = column;
  if (type === "varchar") return limitLength(text, modifiers[0], type);
  if (type === "bpchar") return withoutPadding(limitLength(text, modifiers[0], type));
  if (type === "jsonb") return EXACT_JSONB_PREFIX + toJsonb(text);
  if (!/^(numeric|float[48])\[/.test(type)) return text;
  const element = { ...column, type: elementOf(type) };
  const encode = (item: Item): string =>
    isList(item) ? `[${item.map(encode).join(",")}]` : encodeValue(item, element);
  return encode(unpackItems(text, element.type));
}

/** As in PostgreSQL, only excess trailing spaces are truncated silently. */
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

function storedInteger(value: bigint, column: TableColumn): bigint {
  const {
    type,
    modifiers: [digits],
  } = column;
  const isTimestamp = type === "timestamp" || type === "timestamptz";
  if (digits === undefined) return value;
  return isTimestamp ? roundTimestamp(value, digits) : roundMicros(value, digits);
}

function encodeNumeric(cell: NumericCell, column: TableColumn): EncodedValue {
  const [precision, scale = 0] = column.modifiers;
  const value = precision === undefined ? cell : fitNumeric(cell, precision, scale);
  return encodeExact(value);
}

function encodeFloat(value: number, column: TableColumn): EncodedValue {
  if (Number.isNaN(value)) return '"NaN"';
  return floatJson(column.type === "float4" ? Math.fround(value) : value);
}

/** Types in which equal values can have different encodings. */
const NON_CANONICAL_TYPES = new Set<SqlType>(["json", "jsonb", "interval"]);

/** @throws SqlError `0A000` if the column's type has no canonical encoding to use in a key */
export function checkKeyColumn({ name, type }: TableColumn): void {
  if (!NON_CANONICAL_TYPES.has(type) && !isArray(type)) return;
  throw unsupported(`A unique column of the type ${typeInfo(type).displayName} ("${name}")`);
}
