/**
 * The format `readable` hides types: a date is a string, and 1.0 is 1. These functions give a value
 * that a client writes back unchanged its stored type again. Replicas apply them, so a change of
 * their results, or of that format, needs a format level.
 */

import type { JsonObject, JsonValue } from "../../base/index.js";
import { canonicalText } from "../canonical.js";
import { ValueError } from "../values/error.js";
import { toJson } from "../values/json.js";
import { fromStored, isUnescaped, setOwn } from "../values/stored.js";

/**
 * @param before - the stored properties
 * @param written - the new properties in stored form, without type tags
 */
export function withTypesOf(before: JsonObject, written: JsonObject): JsonObject {
  const kept: Record<string, JsonValue> = {};
  for (const [key, value] of Object.entries(written))
    setOwn(
      kept,
      key,
      withTypeOf(Object.hasOwn(before, key) ? (before[key] as JsonValue) : null, value),
    );
  return kept;
}

function withTypeOf(before: JsonValue, written: JsonValue): JsonValue {
  if (isTagged(before)) return shownText(before) === canonicalText(written) ? before : written;
  if (isMap(before) && isMap(written)) return withTypesOf(before, written);
  if (!Array.isArray(before) || !Array.isArray(written)) return written;
  // An element may have moved. Where its position still matches, that decides.
  const byText = new Map<string, JsonValue>(before.map((item) => [shownText(item), item]));
  return written.map((item, at) => {
    const text = canonicalText(item);
    const isInPlace = at < before.length && shownText(before[at]) === text;
    return isInPlace ? before[at] : (byText.get(text) ?? withTypeOf(before[at] ?? null, item));
  });
}

const shownText = (stored: JsonValue): string => canonicalText(toShown(stored));

/** The stored form that a write of the readable form has. */
function toShown(stored: JsonValue): JsonValue {
  if (isTagged(stored)) return readableOrTagged(stored);
  if (Array.isArray(stored)) return stored.map(toShown);
  if (!isMap(stored)) return stored;
  return Object.fromEntries(Object.entries(stored).map(([key, item]) => [key, toShown(item)]));
}

/** A command of the `Replicator` can store a malformed tag, which must not stop the replicas. */
function readableOrTagged(tagged: JsonValue): JsonValue {
  try {
    return toJson(fromStored(tagged), "readable");
  } catch (error) {
    if (error instanceof ValueError || error instanceof SyntaxError) return tagged;
    throw error;
  }
}

const isMap = (value: JsonValue): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const isTagged = (value: JsonValue): boolean =>
  isMap(value) && Object.keys(value).some(isUnescaped);
