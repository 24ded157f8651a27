/**
 * The fast path of validation. A load consists of creations with ASCII names and scalar values, which
 * are valid at every format level.
 */

import { isPlainObject } from "../../base/built-ins.ts";
import { STORAGE_LIMITS } from "../limits.ts";

type Fields = Readonly<Record<string, unknown>>;

const { idBytesMax, nameBytesMax, labelsMax } = STORAGE_LIMITS;
const PRINTABLE_ASCII = /^[ -~]+$/;
const PLAIN_KEY = /^(?!\$|__proto__$|constructor$|prototype$)[ -~]+$/;

export function isPlainMap(value: unknown): value is Fields {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return isPlainObject(value);
}

/** The characters that such a creation counts toward the size of its command; otherwise NaN. */
export function plainCreationChars(input: Fields): number {
  const { op, id, properties, if: condition } = input;
  if (!isPlainMap(condition) || condition.exists !== false || countKeys(condition) !== 1)
    return NaN;
  const chars = textChars(id, idBytesMax) + propertiesChars(properties);
  if (op === "put_edge" && countKeys(input) === 7) {
    const ends = textChars(input.from, idBytesMax) + textChars(input.to, idBytesMax);
    return chars + ends + textChars(input.type, nameBytesMax);
  }
  return op === "put_node" && countKeys(input) === 5 ? chars + labelsChars(input.labels) : NaN;
}

function countKeys(map: Fields): number {
  let count = 0;
  for (const _ in map) count += 1;
  return count;
}

function textChars(text: unknown, bytesMax: number, pattern: RegExp = PRINTABLE_ASCII): number {
  return typeof text === "string" && text.length <= bytesMax && pattern.test(text)
    ? text.length
    : NaN;
}

function labelsChars(labels: unknown): number {
  if (!Array.isArray(labels) || labels.length > labelsMax) return NaN;
  let chars = 0;
  for (const label of labels) chars += textChars(label, nameBytesMax);
  return chars;
}

function propertiesChars(properties: unknown): number {
  if (!isPlainMap(properties)) return NaN;
  let chars = 0;
  for (const key in properties) {
    const value = properties[key];
    const isNumber = typeof value === "number" && Math.abs(value) <= Number.MAX_SAFE_INTEGER;
    if (typeof value === "string") chars += value.length;
    else if (!isNumber && typeof value !== "boolean") return NaN;
    chars += textChars(key, nameBytesMax, PLAIN_KEY);
  }
  return chars;
}
