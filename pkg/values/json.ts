import type { JsonObject, JsonValue } from "../base/index.js";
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
 * 2^53 - 1 becomes a string, and 1.0 becomes 1. `exact` preserves every type with the tags of the
 * stored form.
 */
export type JsonFace = "readable" | "exact";

export function toJson(value: Value, face: JsonFace): JsonValue {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (isList(value)) return value.map((item) => toJson(item, face));
  if (isMap(value)) return mapToJson(value, face);
  if (typeof value === "object" && "kind" in value) {
    if (value.kind === "node") return thing("$node", nodeToJson(value, face), face);
    if (value.kind === "edge") return thing("$edge", edgeToJson(value, face), face);
    if (value.kind === "path") return thing("$path", pathToJson(value, face), face);
  }
  return face === "exact" ? toStored(value) : readable(value);
}

function mapToJson(map: ValueMap, face: JsonFace): JsonObject {
  const json: Record<string, JsonValue> = {};
  for (const [key, item] of map)
    setOwn(json, face === "exact" && key.startsWith("$") ? `$${key}` : key, toJson(item, face));
  return json;
}

const thing = (tag: string, content: JsonObject, face: JsonFace): JsonObject =>
  face === "exact" ? { [tag]: content } : content;

function nodeToJson({ id, labels, properties }: NodeValue, face: JsonFace): JsonObject {
  return { id, labels, properties: mapToJson(properties, face) };
}

function edgeToJson(edge: EdgeValue, face: JsonFace): JsonObject {
  const { id, from, to, type } = edge;
  return { id, from, to, type, properties: mapToJson(edge.properties, face) };
}

function pathToJson({ nodes, edges }: PathValue, face: JsonFace): JsonObject {
  return {
    nodes: nodes.map((node) => nodeToJson(node, face)),
    edges: edges.map((edge) => edgeToJson(edge, face)),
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
 * Parses a value from client JSON. In `readable` format, strings are never reinterpreted and keys
 * may begin with `$`. In `exact` format, tags denote types.
 * @param before the value being replaced; if the JSON equals its readable form, it is kept with its
 * type
 * @throws ValueError `DATA` for an unknown tag
 */
export function fromJson(json: JsonValue, face: JsonFace, before: Value = null): Value {
  if (face === "exact") return fromStored(json);
  if (before !== null && typeof before !== "string" && isShownAs(before, json)) return before;
  if (json === null || typeof json === "string" || typeof json === "boolean") return json;
  if (typeof json === "number") return json + 0;
  if (Array.isArray(json)) {
    const old = isList(before) ? before : [];
    return json.map((item, at) => fromJson(item as JsonValue, face, old[at] ?? null));
  }
  const old = isMap(before) ? before : new Map<string, Value>();
  return new Map(
    Object.entries(json).map(([key, item]) => [key, fromJson(item, face, old.get(key) ?? null)]),
  );
}

function isShownAs(value: Value, json: JsonValue): boolean {
  if (isList(value) || isMap(value)) return false; // compared element by element
  const shown = toJson(value, "readable");
  if (shown === null || typeof shown !== "object") return shown === json;
  if (json === null || typeof json !== "object" || Array.isArray(json)) return false;
  const [a, b] = [shown as JsonObject, json as JsonObject];
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => a[key] === b[key]);
}
