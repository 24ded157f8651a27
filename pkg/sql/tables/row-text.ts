import { SqlError, unsupported } from "../errors.js";
import { roundTo } from "../functions/numbers.js";
import type { Cell } from "../types/items.js";
import { checkInteger } from "../types/numbers.js";
import { factsOf, isArray, type SqlType } from "../types/types.js";
import type { TableColumn } from "./definition.js";

/** One value of a row in canonical JSON. Equal values have identical encodings. */
export type Token = string;
export const NOTHING: Token = "null";

export const rowText = (row: readonly Token[]): string => `[${row.join(",")}]`;

/** Splits an encoded row into its values. `JSON.parse` would round large integers. */
export function tokensOf(data: string): Token[] {
  return data.match(/"(?:[^"\\]|\\.)*"|[^,[\]]+/g) ?? [];
}

/**
 * Builds an index key from the given columns.
 * @returns undefined if one is NULL, because NULLs never conflict
 */
export function keyOf(row: readonly Token[], columns: readonly number[]): string | undefined {
  const parts = columns.map((place) => row[place] ?? NOTHING);
  return parts.includes(NOTHING) ? undefined : parts.join(",");
}

/**
 * Encodes a value for a column.
 * @throws SqlError if the value is out of range or too long
 */
export function tokenOf(cell: Cell, column: TableColumn): Token {
  if (cell === null) return NOTHING;
  const { type, modifiers } = column;
  if (cell instanceof Uint8Array) return `"${Buffer.from(cell).toString("hex")}"`;
  if (typeof cell === "string") {
    if (type === "varchar") return JSON.stringify(shortened(cell, modifiers[0], type));
    // Trailing spaces are insignificant in `char(n)`.
    const isPadded = type === "bpchar";
    return JSON.stringify(isPadded ? shortened(cell, modifiers[0], type).replace(/ +$/, "") : cell);
  }
  if (type === "int2" || type === "int4" || type === "int8")
    return String(checkInteger(cell, type));
  if (type === "numeric") return numericToken(cell, modifiers);
  if (type === "float4") return realToken(Math.fround(Number(cell)));
  if (type === "float8") return realToken(Number(cell));
  if (typeof cell !== "bigint") throw new SqlError("22003", `${factsOf(type).title} out of range`);
  return String(type.startsWith("time") ? rounded(cell, modifiers[0]) : cell);
}

/**
 * Enforces a length limit. As in PostgreSQL, only excess trailing spaces are truncated silently.
 */
function shortened(text: string, most: number | undefined, type: SqlType): string {
  if (most === undefined || text.length <= most) return text;
  const characters = [...text];
  if (characters.slice(most).every((one) => one === " ")) return characters.slice(0, most).join("");
  throw new SqlError("22001", `value too long for type ${factsOf(type).title}(${most})`);
}

function rounded(micros: bigint, digits = 6): bigint {
  const unit = 10n ** BigInt(6 - digits);
  const half = unit / 2n;
  const up = micros >= 0n ? micros + half : micros - half;
  return (up / unit) * unit;
}

function numericToken(cell: bigint | number, [precision, scale = 0]: readonly number[]): Token {
  if (precision === undefined) return wholeOrReal(cell);
  const value = roundTo(cell, BigInt(scale));
  if (Math.abs(Number(value)) < 10 ** (precision - scale)) return wholeOrReal(value);
  const detail = `A field with precision ${precision}, scale ${scale} must round to an absolute value less than 10^${precision - scale}.`;
  throw new SqlError("22003", "numeric field overflow", { detail });
}

/** `numeric` 1 and 1.0 are equal, so both are encoded as an integer. */
const wholeOrReal = (value: bigint | number) =>
  typeof value === "bigint" || Number.isSafeInteger(value)
    ? String(BigInt(value))
    : realToken(value);

function realToken(value: number): Token {
  if (!Number.isFinite(value)) return value > 0 ? "9e999" : "-9e999";
  const text = Object.is(value, -0) ? "0" : String(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

/** Types in which equal values can have different encodings. */
const NO_KEYS = new Set<SqlType>(["json", "jsonb", "interval"]);

/** @throws SqlError `0A000` if the column's type has no canonical encoding to use in a key */
export function checkKeyColumn({ name, type }: TableColumn): void {
  if (!NO_KEYS.has(type) && !isArray(type)) return;
  throw unsupported(`A unique column of the type ${factsOf(type).title} ("${name}")`);
}
