import { isList, isMap, PathValue, type Value } from "./value.ts";

/** Longer lists are estimated from a sample of this many items. */
const SAMPLE = 32;
const ENTITY_BYTES = 160;
const OBJECT_BYTES = 64;

/**
 * Estimates the heap bytes that a value occupies, beyond the word that refers to it.
 * @param isCounted - asked about each large list or map; true if it is shared and already counted
 */
export function estimateBytes(value: Value, isCounted?: (large: object) => boolean): number {
  if (typeof value === "string") return 24 + 2 * value.length;
  if (typeof value === "number") return (value | 0) === value ? 0 : 16;
  if (value === null || typeof value === "boolean") return 0;
  if (typeof value === "bigint") return 24;
  if (isList(value)) return listBytes(value, isCounted);
  if (isMap(value)) {
    if (value.size >= SAMPLE && isCounted?.(value)) return 0;
    let bytes = 3 * OBJECT_BYTES;
    for (const item of value.values()) bytes += 48 + estimateBytes(item, isCounted);
    return bytes;
  }
  if (value instanceof Uint8Array) return OBJECT_BYTES + value.length;
  if (value instanceof PathValue) return ENTITY_BYTES * (2 + 2 * value.edges.length);
  return value.kind === "node" || value.kind === "edge" ? ENTITY_BYTES : OBJECT_BYTES;
}

function listBytes(list: readonly Value[], isCounted?: (large: object) => boolean): number {
  if (list.length >= SAMPLE && isCounted?.(list)) return 0;
  const step = Math.max(1, Math.floor(list.length / SAMPLE));
  let bytes = 0;
  for (let at = 0; at < list.length; at += step)
    bytes += estimateBytes(list[at] as Value, isCounted);
  return 48 + 8 * list.length + bytes * step;
}
