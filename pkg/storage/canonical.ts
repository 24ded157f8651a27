import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import type { JsonValue } from "../base/index.js";
import { withEqualNumbers } from "../values/index.js";
import { STORAGE_LIMITS } from "./limits.js";

/** JSON text with the keys of every map in ascending order: equal values give equal text. */
export function canonicalText(value: JsonValue): string {
  if (typeof value === "string") return quoted(value);
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  if (Array.isArray(value)) {
    return value.some(isMany) ? `[${value.map(canonicalText).join(",")}]` : JSON.stringify(value);
  }
  const map = value as { readonly [key: string]: JsonValue | undefined };
  let text = "";
  for (const key of sortedKeys(map)) {
    const item = map[key];
    if (item !== undefined) text += `${text && ","}${quoted(key)}:${canonicalText(item)}`;
  }
  return `{${text}}`;
}

function isMany(value: JsonValue): boolean {
  return typeof value === "object" && value !== null;
}

/** So many are put in order by insertion before `sort` has set itself up. */
const FEW_KEYS_MAX = 12;

function sortedKeys(map: object): readonly string[] {
  const keys = Object.keys(map);
  if (keys.length > FEW_KEYS_MAX) return keys.sort();
  for (let next = 1; next < keys.length; next += 1) {
    const key = keys[next] as string;
    let at = next;
    for (; at > 0 && (keys[at - 1] as string) > key; at -= 1) keys[at] = keys[at - 1] as string;
    keys[at] = key;
  }
  return keys;
}

/** All that JSON writes as it is. */
const PLAIN = /^[ !#-[\]-\ud7ff\ue000-\uffff]*$/;

/** As `JSON.stringify`, which looks at each character three times as long. */
export function quoted(text: string): string {
  return PLAIN.test(text) ? `"${text}"` : JSON.stringify(text);
}

/** Labels as stored: each once, ascending, as JSON text. */
export function labelsText(labels: readonly string[]): string {
  if (labels.length === 0) return "[]";
  return JSON.stringify(labels.length === 1 ? labels : [...new Set(labels)].sort());
}

const VALUE_KEY_LENGTH_MAX = 200;

/**
 * The key of a value in a property index: equal for what queries call equal (1 and 1.0), and for
 * nothing else.
 */
export function valueKey(value: JsonValue): string {
  return valueKeyOfText(canonicalText(value));
}

/** What begins a value of a type that JSON lacks; within a text the quote would be escaped. */
const TAG = '{"$';

/** @param stored - canonical */
export function valueKeyOfText(stored: string): string {
  const text = stored.includes(TAG)
    ? canonicalText(withEqualNumbers(JSON.parse(stored) as JsonValue))
    : stored;
  return text.length <= VALUE_KEY_LENGTH_MAX ? text : `#${hash("sha256", text, "hex")}`;
}

/** What one thing contributes to the digest of its shard: 48 bits of its canonical content. */
export function contentHash(content: string): number {
  const bytes = hash("sha1", content, "binary");
  let sum = 0;
  for (let i = 0; i < 6; i += 1) sum = sum * 256 + bytes.charCodeAt(i);
  return sum;
}

/** @param key - the id behind a prefix for its kind: `n:`, `e:` or `i:` */
export function shardOf(key: string): number {
  return crc32(key) % STORAGE_LIMITS.digestShards;
}
