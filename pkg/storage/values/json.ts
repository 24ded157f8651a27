import type { JsonObject, JsonValue } from "../../base/index.js";
import { Float, toNumber } from "./numbers.js";
import { fromStored, setOwn, toStored } from "./stored.js";
import {
  type EdgeValue,
  isList,
  isMap,
  type NodeValue,
  type PathValue,
  type Value,
  type ValueMap,
} from "./value.js";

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
 * @param before the value being replaced. It is returned if the JSON equals its `readable` form, so
 * that a date that a client reads and writes back does not become a string.
 * @throws ValueError `DATA` for an unknown tag
 */
export function fromJson(json: JsonValue, format: JsonFormat, before: Value = null): Value {
  if (format === "exact") return fromStored(json);
  if (before !== null && typeof before !== "string" && hasReadableForm(before, json)) return before;
  if (json === null || typeof json === "string" || typeof json === "boolean") return json;
  if (typeof json === "number") return json + 0;
  if (Array.isArray(json)) {
    const old = isList(before) ? before : [];
    return json.map((item, at) => fromJson(item as JsonValue, format, old[at] ?? null));
  }
  const old = isMap(before) ? before : new Map<string, Value>();
  return new Map(
    Object.entries(json).map(([key, item]) => [key, fromJson(item, format, old.get(key) ?? null)]),
  );
}

function hasReadableForm(value: Value, json: JsonValue): boolean {
  if (isList(value) || isMap(value)) return false; // the caller compares their elements
  const shown = toJson(value, "readable");
  if (shown === null || typeof shown !== "object") return shown === json;
  if (json === null || typeof json !== "object" || Array.isArray(json)) return false;
  const [a, b] = [shown as JsonObject, json as JsonObject];
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => a[key] === b[key]);
}
