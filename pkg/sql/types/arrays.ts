import { unsupported } from "../errors.js";
import type { BaseType } from "./types.js";

/** An SQL value as SQLite represents it. Arrays and JSON are strings; booleans are 0 and 1. */
export type Cell = bigint | number | string | Uint8Array | null;

/** An array element, which may be a nested array. */
export type Item = Cell | readonly Item[];

/**
 * Encodes an array as JSON. Integers are written with all their digits, so that SQLite reads 64-bit
 * values without rounding.
 */
export function packItems(items: readonly Item[]): string {
  return `[${items.map(packItem).join(",")}]`;
}

function packItem(item: Item): string {
  if (Array.isArray(item)) return packItems(item);
  if (typeof item === "bigint") return String(item);
  if (item instanceof Uint8Array) throw unsupported("Arrays of bytea");
  return JSON.stringify(item);
}

const IS_FRACTIONAL = new Set<BaseType>(["float4", "float8", "numeric"]);

export function unpackItems(json: string, type: BaseType): readonly Item[] {
  const unpack = (item: unknown): Item => {
    if (Array.isArray(item)) return item.map(unpack);
    if (typeof item === "boolean") return item ? 1n : 0n;
    if (typeof item !== "number") return item as Item;
    if (IS_FRACTIONAL.has(type)) return item;
    if (!Number.isSafeInteger(item)) throw unsupported("Integers beyond 2^53 in arrays");
    return BigInt(item);
  };
  return (JSON.parse(json) as readonly unknown[]).map(unpack);
}
