/** Keys by which SQLite compares arrays and `jsonb`, whose own text is in no useful order. */
import { type Cell, dimensionsOf, elementsOf, unpackItems } from "./arrays.ts";
import { withoutPadding } from "./characters.ts";
import { intervalMicros, unpackInterval } from "./interval.ts";
import { documentKey } from "./json.ts";
import { numericOfInteger, parseNumeric } from "./numeric.ts";
import type { BaseType } from "./types.ts";

/** A string that is equal for equal elements, and whose UTF-8 bytes are in their order. */
export function elementKey(cell: Exclude<Cell, null>, type: BaseType): string {
  if (type === "float4" || type === "float8") return parseNumeric(String(cell)).trimEnd();
  if (typeof cell === "bigint") return numericOfInteger(cell);
  const text = cell as string;
  if (type === "numeric") return text.trimEnd();
  if (type === "bpchar") return withoutPadding(text);
  if (type === "interval") return numericOfInteger(intervalMicros(unpackInterval(text)));
  return type === "jsonb" ? documentKey(text) : text;
}

/** Arrays compare by their elements, with NULL last, and then by their dimensions. */
export function arrayKey(json: string, type: BaseType): Uint8Array {
  const items = unpackItems(json, type);
  const keys = elementsOf(items).map((cell) =>
    cell === null ? "2" : `1${elementKey(cell, type)}\0`,
  );
  const dimensions = dimensionsOf(items).map((length) => length.toString(36).padStart(6, "0"));
  return Buffer.from(`${keys.join("")}0${dimensions.length}${dimensions.join("")}`);
}
