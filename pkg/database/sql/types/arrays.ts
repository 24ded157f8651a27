import { SqlError, unsupported } from "../errors.ts";
import { jsonMembers } from "./json.ts";
import type { BaseType } from "./types.ts";

/**
 * An SQL value as SQLite represents it. Arrays, JSON and `numeric` are strings; booleans are 0 and
 * 1.
 */
export type Cell = bigint | number | string | Uint8Array | null;

/** An array element, which may be a nested array. */
export type Item = Cell | readonly Item[];

export const isList = (item: Item | undefined): item is readonly Item[] => Array.isArray(item);

/** As JSON. Integers keep all their digits, so that SQLite reads them without rounding. */
export function packItems(items: readonly Item[]): string {
  return `[${items.map(packItem).join(",")}]`;
}

function packItem(item: Item): string {
  if (isList(item)) return packItems(item);
  if (typeof item === "bigint") return String(item);
  if (typeof item === "number") return floatJson(item);
  if (item instanceof Uint8Array) throw unsupported("Arrays of bytea");
  return JSON.stringify(item);
}

/** A JSON number that SQLite reads as this double, and never as an integer. */
export function floatJson(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? "9e999" : "-9e999";
  const text = Object.is(value, -0) ? "-0" : String(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

export function unpackItems(json: string, type: BaseType): readonly Item[] {
  const isFloat = type === "float4" || type === "float8";
  let isRounded = false;
  const unpack = (item: unknown): Item => {
    if (Array.isArray(item)) return item.map(unpack);
    if (typeof item === "boolean") return item ? 1n : 0n;
    if (typeof item !== "number" || isFloat) return item as Item;
    isRounded ||= !Number.isSafeInteger(item);
    return isRounded ? null : BigInt(item);
  };
  const items = (JSON.parse(json) as readonly unknown[]).map(unpack);
  return isRounded ? unpackIntegers(json) : items;
}

function unpackIntegers(json: string): readonly Item[] {
  return jsonMembers(json).map(([, source]) => {
    if (source.startsWith("[")) return unpackIntegers(source);
    if (source === "null") return null;
    if (/^-?\d+$/.test(source)) return BigInt(source);
    throw new SqlError("22003", "bigint out of range");
  });
}

/** All elements of an array of any number of dimensions, in storage order. */
export const elementsOf = (items: readonly Item[]): readonly Cell[] =>
  isList(items[0]) ? items.flatMap((item) => elementsOf(item as Item[])) : (items as Cell[]);

export const mapElements = (
  items: readonly Item[],
  convert: (cell: Cell) => Cell,
): readonly Item[] =>
  items.map((item) => (isList(item) ? mapElements(item, convert) : convert(item)));

/** The length of each dimension. An empty array has none. */
export function dimensionsOf(items: readonly Item[]): readonly number[] {
  const [first] = items;
  if (first === undefined) return [];
  return [items.length, ...(isList(first) ? dimensionsOf(first) : [])];
}

export const DIMENSIONS_MAX = 6;

export const tooManyDimensions = (): SqlError =>
  new SqlError(
    "54000",
    `number of array dimensions exceeds the maximum allowed (${DIMENSIONS_MAX})`,
  );

/** Whether all items are elements, or all are such arrays with the same dimensions. */
export function isRectangular(items: readonly Item[]): boolean {
  const [first] = items;
  if (!isList(first)) return !items.some(isList);
  const shape = dimensionsOf(first).join();
  return items.every(
    (item) => isList(item) && dimensionsOf(item).join() === shape && isRectangular(item),
  );
}
