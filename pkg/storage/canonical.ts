import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import type { JsonValue } from "../base/index.ts";
import { STORAGE_LIMITS } from "./limits.ts";
import { normalizeNumbers } from "./values/stored.ts";

/** Serializes to JSON with object keys sorted, so that equal values produce identical strings. */
export function canonicalText(value: JsonValue): string {
  if (typeof value === "string") return quoted(value);
  if (Number.isFinite(value)) return `${value}`;
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (Array.isArray(value)) {
    return value.some(isComposite)
      ? `[${value.map(canonicalText).join(",")}]`
      : JSON.stringify(value);
  }
  const map = value as { readonly [key: string]: JsonValue | undefined };
  let text = "";
  for (const key of sortNames(Object.keys(map))) {
    const item = map[key];
    if (item !== undefined) text += `${text && ","}${quoted(key)}:${canonicalText(item)}`;
  }
  return `{${text}}`;
}

function isComposite(value: JsonValue): boolean {
  return typeof value === "object" && value !== null;
}

/** Up to this many keys, insertion sort is faster than the setup cost of `Array.sort`. */
const INSERTION_SORT_KEYS_MAX = 12;

/** Sorts in place, by UTF-16 code units. */
export function sortNames(keys: string[]): string[] {
  if (keys.length > INSERTION_SORT_KEYS_MAX) return keys.sort();
  for (let next = 1; next < keys.length; next += 1) {
    const key = keys[next] as string;
    let at = next;
    for (; at > 0 && (keys[at - 1] as string) > key; at -= 1) keys[at] = keys[at - 1] as string;
    keys[at] = key;
  }
  return keys;
}

/** Matches strings that need no escaping in JSON. */
const NEEDS_NO_ESCAPE = /^[ !#-[\]-\ud7ff\ue000-\uffff]*$/;

/** Quotes a string like `JSON.stringify`, about three times faster if nothing needs escaping. */
export function quoted(text: string): string {
  return NEEDS_NO_ESCAPE.test(text) ? `"${text}"` : JSON.stringify(text);
}

/** Like `quoted`, without the quotes. */
export function escaped(text: string): string {
  return NEEDS_NO_ESCAPE.test(text) ? text : JSON.stringify(text).slice(1, -1);
}

/** The stored form of a label set: a sorted JSON array without duplicates. */
export function labelsText(labels: readonly string[]): string {
  if (labels.length === 0) return "[]";
  return JSON.stringify(labels.length === 1 ? labels : [...new Set(labels)].sort());
}

const VALUE_KEY_LENGTH_MAX = 200;

/**
 * The key of a value in a property index. Two values have the same key exactly if queries treat
 * them as equal, such as 1 and 1.0.
 */
export function valueKey(value: JsonValue): string {
  return valueKeyOfText(canonicalText(value));
}

/** Begins a tagged value. It cannot occur inside a JSON string, where quotes are escaped. */
const TAG = '{"$';

/** Like `valueKey`, for canonical JSON. */
export function valueKeyOfText(stored: string): string {
  const text = stored.includes(TAG)
    ? canonicalText(normalizeNumbers(JSON.parse(stored) as JsonValue))
    : stored;
  return text.length <= VALUE_KEY_LENGTH_MAX ? text : `#${hash("sha256", text, "hex")}`;
}

/** The 48-bit hash of a record's canonical content, which is summed into the digest. */
export function contentHash(content: string): number {
  const bytes = hash("sha1", content, "binary");
  let sum = 0;
  for (let i = 0; i < 6; i += 1) sum = sum * 256 + bytes.charCodeAt(i);
  return sum;
}

/** @param key - the id with the prefix of its kind, such as `n:` */
export function shardOf(key: string): number {
  return crc32(key) % STORAGE_LIMITS.digestShards;
}
