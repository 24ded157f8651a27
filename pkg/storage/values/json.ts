import type { JsonObject, JsonValue } from "../../base/index.ts";
import { ValueError } from "./error.ts";
import { Float, toNumber } from "./numbers.ts";
import { fromStored, setOwn, type Tag, toStored } from "./stored.ts";
import {
  type EdgeValue,
  isList,
  isMap,
  type NodeValue,
  type PathValue,
  type Value,
  type ValueMap,
} from "./value.ts";

/**
 * The two JSON formats of values over HTTP. `readable` is plain JSON: a date or an INTEGER above
 * 2^53 - 1 becomes a string, and 1.0 becomes 1. `exact` preserves every type with type tags, as in
 * storage: 1.0 is `{"$float":1}`.
 */
export type JsonFormat = "readable" | "exact";

export function toJson(value: Value, format: JsonFormat): JsonValue {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (isList(value)) return value.map((item) => toJson(item, format));
  if (isMap(value)) return mapToJson(value, format);
  if (typeof value === "object" && "kind" in value) {
    if (value.kind === "node") return wrapEntity("$node", nodeToJson(value, format), format);
    if (value.kind === "edge") return wrapEntity("$edge", edgeToJson(value, format), format);
    if (value.kind === "path") return wrapEntity("$path", pathToJson(value, format), format);
  }
  return format === "exact" ? toStored(value) : readable(value);
}

function mapToJson(map: ValueMap, format: JsonFormat): JsonObject {
  const json: Record<string, JsonValue> = {};
  for (const [key, item] of map)
    setOwn(json, format === "exact" && key.startsWith("$") ? `$${key}` : key, toJson(item, format));
  return json;
}

const wrapEntity = (tag: string, content: JsonObject, format: JsonFormat): JsonObject =>
  format === "exact" ? { [tag]: content } : content;

function nodeToJson({ id, labels, properties }: NodeValue, format: JsonFormat): JsonObject {
  return { id, labels, properties: mapToJson(properties, format) };
}

function edgeToJson(edge: EdgeValue, format: JsonFormat): JsonObject {
  const { id, from, to, type } = edge;
  return { id, from, to, type, properties: mapToJson(edge.properties, format) };
}

function pathToJson({ nodes, edges }: PathValue, format: JsonFormat): JsonObject {
  return {
    nodes: nodes.map((node) => nodeToJson(node, format)),
    edges: edges.map((edge) => edgeToJson(edge, format)),
  };
}

/** Converts a number, byte array, point or temporal value to plain JSON. */
function readable(value: Exclude<Value, null | boolean | string>): JsonValue {
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number" || value instanceof Float) {
    const number = toNumber(value);
    return Number.isFinite(number) ? number + 0 : String(number);
  }
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if ("kind" in value && value.kind === "point") {
    const { x, y, z, system } = value;
    return z === null ? { crs: system.name, x, y } : { crs: system.name, x, y, z };
  }
  return String(value);
}

/**
 * Parses a value from client JSON. In `readable` format, a string always stays a string, and keys
 * may begin with `$`. In `exact` format, such keys are type tags.
 * @throws ValueError for an unknown tag, or content that is invalid for its tag
 */
export function fromJson(json: JsonValue, format: JsonFormat): Value {
  if (format === "exact") {
    checkTags(json);
    return fromStored(json);
  }
  if (json === null || typeof json === "string" || typeof json === "boolean") return json;
  if (typeof json === "number") return json + 0;
  if (Array.isArray(json)) return json.map((item) => fromJson(item as JsonValue, format));
  return new Map(Object.entries(json).map(([key, item]) => [key, fromJson(item, format)]));
}

const matches = (pattern: RegExp) => (content: JsonValue) =>
  typeof content === "string" && pattern.test(content);
const FLOAT_TEXT = matches(/^(NaN|-?(Infinity|\d+(\.\d+)?([eE][+-]?\d+)?))$/);
const ISO_8601 = [
  "a string in ISO 8601",
  (content: JsonValue) => typeof content === "string",
] as const;

/** What each tag holds. `fromStored` trusts that, and would read `{"$float":"x"}` as NaN. */
const TAG_CONTENTS: Readonly<Record<Tag, readonly [string, (content: JsonValue) => boolean]>> = {
  $int: ["a string of digits", matches(/^[+-]?\d{1,40}$/)],
  $float: [
    'a number, "NaN", "Infinity", "-Infinity" or "-0"',
    (content) => typeof content === "number" || FLOAT_TEXT(content),
  ],
  $bytes: ["a string in Base64", matches(/^[\w+/-]*={0,2}$/)],
  $point: [
    "a list of an SRID and two or three coordinates",
    (content) => Array.isArray(content) && [3, 4].includes(content.length),
  ],
  $date: ISO_8601,
  $time: ISO_8601,
  $localtime: ISO_8601,
  $datetime: ISO_8601,
  $localdatetime: ISO_8601,
  $duration: ISO_8601,
};

function checkTags(json: JsonValue): void {
  if (typeof json !== "object" || json === null) return;
  const keys = Array.isArray(json) ? [] : Object.keys(json);
  const [tag = ""] = keys;
  if (keys.length !== 1 || !/^\$[^$]/.test(tag)) {
    for (const item of Object.values(json)) checkTags(item);
    return;
  }
  if (!Object.hasOwn(TAG_CONTENTS, tag))
    throw new ValueError("DATA", `${tag.slice(0, 40)} is not a type; write $$ for the $ of a key`);
  const [expected, isValid] = TAG_CONTENTS[tag as Tag];
  if (!isValid((json as JsonObject)[tag] as JsonValue))
    throw new ValueError("DATA", `${tag} needs ${expected}`);
}
