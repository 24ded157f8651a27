/**
 * The format `readable` hides types: a date is a string, and 1.0 is 1. These functions give a value
 * that a client writes back unchanged its stored type again. Replicas apply them, so a change of
 * their results, or of that format, needs a format level.
 */

import type { JsonObject, JsonValue } from "../../base/index.ts";
import type { KeptTypes } from "../apply/request-checksum.ts";
import { canonicalText } from "../canonical.ts";
import { ValueError } from "../values/error.ts";
import { toJson } from "../values/json.ts";
import { fromStored, isUnescaped, setOwn } from "../values/stored.ts";

/**
 * @param before - the stored properties
 * @param written - the new properties in stored form
 */
export function withTypesOf(
  before: JsonObject,
  written: JsonObject,
  kept: KeptTypes = "all",
): JsonObject {
  const typed: Record<string, JsonValue> = {};
  for (const [key, value] of Object.entries(written)) {
    const stored = Object.hasOwn(before, key) ? (before[key] as JsonValue) : null;
    setOwn(typed, key, withTypeOf(stored, value, kept));
  }
  return typed;
}

function withTypeOf(before: JsonValue, written: JsonValue, kept: KeptTypes): JsonValue {
  if (isTagged(before))
    return shownText(before, kept) === canonicalText(written) ? before : written;
  if (isMap(before) && isMap(written)) return withTypesOf(before, written, kept);
  if (!Array.isArray(before) || !Array.isArray(written)) return written;
  // An element may have moved. Where its position still matches, that decides.
  const byText = new Map<string, JsonValue>(before.map((item) => [shownText(item, kept), item]));
  return written.map((item, at) => {
    const text = canonicalText(item);
    if (at < before.length && shownText(before[at], kept) === text) return before[at];
    return byText.get(text) ?? withTypeOf(before[at] ?? null, item, kept);
  });
}

const shownText = (stored: JsonValue, kept: KeptTypes): string =>
  canonicalText(toShown(stored, kept));

/** The stored form that a write has of the value as its client sees it. */
function toShown(stored: JsonValue, kept: KeptTypes): JsonValue {
  if (isTagged(stored)) {
    const readable = readableOrTagged(stored);
    return kept === "all" || typeof readable === "number" ? readable : stored;
  }
  if (Array.isArray(stored)) return stored.map((item) => toShown(item, kept));
  if (!isMap(stored)) return stored;
  return Object.fromEntries(
    Object.entries(stored).map(([key, item]) => [key, toShown(item, kept)]),
  );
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
