import { isMap as isAnyMap, isDate, isPlainObject } from "../../base/built-ins.ts";
import type { JsonValue } from "../../base/index.ts";
import { ValueError } from "./error.ts";
import { Float, integer } from "./numbers.ts";
import { PointValue } from "./point.ts";
import { setOwn } from "./stored.ts";
import { datetimeOfEpoch } from "./temporal/construct.ts";
import { DurationValue } from "./temporal/duration.ts";
import {
  DateTimeValue,
  DateValue,
  LocalDateTimeValue,
  LocalTimeValue,
  TimeValue,
} from "./temporal/instants.ts";
import { isList, isMap, type Temporal, type Value } from "./value.ts";

/** A query result value as the library returns it, in native JavaScript types where they exist. */
export type Plain =
  | null
  | boolean
  | string
  | number
  | bigint
  | Uint8Array
  | Temporal
  | PointValue
  | readonly Plain[]
  | { readonly [key: string]: Plain };

/**
 * Converts a Cypher value to native JavaScript. Maps become objects and 1.0 becomes 1. An INTEGER
 * above 2^53 - 1 stays a `bigint`.
 */
export function toPlain(value: Value): Plain {
  if (value === null || typeof value !== "object" || value instanceof Uint8Array) return value;
  if (isList(value)) return value.map(toPlain);
  if (isMap(value)) {
    const plain: Record<string, Plain> = {};
    for (const [key, item] of value) setOwn(plain, key, toPlain(item));
    return plain;
  }
  switch (value.kind) {
    case "float":
      return value.value;
    case "node":
      return { id: value.id, labels: value.labels, properties: toPlain(value.properties) };
    case "edge": {
      const { id, from, to, type } = value;
      return { id, from, to, type, properties: toPlain(value.properties) };
    }
    case "path":
      return { nodes: value.nodes.map(toPlain), edges: value.edges.map(toPlain) };
    default:
      return value;
  }
}

const CLASSES = [
  Float,
  DateValue,
  TimeValue,
  LocalTimeValue,
  DateTimeValue,
  LocalDateTimeValue,
  DurationValue,
  PointValue,
  Uint8Array,
] as const;

const NESTED_MAX = 128;

/**
 * Converts a JavaScript query parameter. A `Date` is a datetime, `undefined` is null, and a plain
 * object is a map. An integral `number` is an INTEGER; use `new Float(1)` for the FLOAT 1.0.
 * @param path the value's path, for error messages
 * @throws ValueError `TYPE` for an unsupported type
 */
export function fromPlain(plain: unknown, path = "the parameter", depth = 0): Value {
  switch (typeof plain) {
    case "undefined":
      return null;
    case "string":
    case "boolean":
      return plain;
    case "number":
      return plain + 0;
    case "bigint":
      return integer(plain);
    case "object":
      return plain === null ? null : fromObject(plain, path, depth + 1);
    default:
      throw new ValueError("TYPE", `${path} is a ${typeof plain}, which is not a supported type`);
  }
}

/**
 * Computes `toStored(fromPlain(plain))` without the maps in between, for JSON without reserved keys.
 * @returns undefined for any other value
 */
export function copyIfStored(plain: unknown, depth = 0): JsonValue | undefined {
  if (typeof plain === "string" || typeof plain === "boolean") return plain;
  if (typeof plain === "number") return Number.isFinite(plain) ? plain + 0 : undefined;
  if (plain === null || plain === undefined) return null;
  if (typeof plain !== "object" || depth >= NESTED_MAX) return undefined;
  if (Array.isArray(plain)) {
    const list: JsonValue[] = [];
    for (const item of plain) {
      const copy = copyIfStored(item, depth + 1);
      if (copy === undefined) return undefined;
      list.push(copy);
    }
    return list;
  }
  if (!isPlainObject(plain)) return undefined;
  const map: Record<string, JsonValue> = {};
  for (const key of Object.keys(plain)) {
    const copy = copyIfStored((plain as Record<string, unknown>)[key], depth + 1);
    if (copy === undefined || key[0] === "$" || key === "__proto__") return undefined;
    map[key] = copy;
  }
  return map;
}

function fromObject(plain: object, path: string, depth: number): Value {
  if (depth > NESTED_MAX)
    throw new ValueError("TYPE", `${path} is nested deeper than ${NESTED_MAX}, or has a cycle`);
  if (Array.isArray(plain))
    return plain.map((item, at) =>
      isSimple(item) ? item : fromPlain(item, `${path}[${at}]`, depth),
    );
  const map = new Map<string, Value>();
  const add = (key: string, item: unknown): unknown =>
    map.set(key, isSimple(item) ? item : fromPlain(item, `${path}.${key}`, depth));
  if (isPlainObject(plain))
    for (const key of Object.keys(plain)) add(key, (plain as Record<string, unknown>)[key]);
  else if (CLASSES.some((known) => plain instanceof known)) return plain as Value;
  else if (isDate(plain)) return fromDate(plain, path);
  else if (isAnyMap(plain)) for (const [key, item] of plain) add(String(key), item);
  else
    throw new ValueError(
      "TYPE",
      `${path} is a ${plain.constructor.name}, which is not a supported type`,
    );
  return map;
}

/** Such an item needs no conversion, and therefore no path for an error message. */
const isSimple = (item: unknown): item is string | number =>
  typeof item === "string" || (typeof item === "number" && item !== 0);

function fromDate(date: Date, path: string): Value {
  const millis = date.getTime();
  if (Number.isNaN(millis)) throw new ValueError("ARGUMENT", `${path} is an invalid Date`);
  const seconds = Math.floor(millis / 1000);
  return datetimeOfEpoch(seconds, (millis - seconds * 1000) * 1_000_000);
}
