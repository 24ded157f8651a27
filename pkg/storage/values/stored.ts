import type { JsonObject, JsonValue } from "../../base/index.ts";
import { ValueError } from "./error.ts";
import { Float, float, integer } from "./numbers.ts";
import { PointValue } from "./point.ts";
import {
  parseDate,
  parseDuration,
  parseLocalDateTime,
  parseLocalTime,
  parseStoredDateTime,
  parseTime,
} from "./temporal/parse.ts";
import {
  EdgeValue,
  isList,
  isMap,
  NodeValue,
  type PropertySource,
  typeName,
  type Value,
  type ValueMap,
} from "./value.ts";

/**
 * Type tags of the stored form, the JSON encoding in which property values are stored. Values that
 * JSON can represent are stored as plain JSON, and all others as a map with one key that starts
 * with a single `$`. User keys that start with `$` are escaped with a second one, so they never
 * collide with a tag.
 */
export type Tag =
  | "$float"
  | "$int"
  | "$date"
  | "$time"
  | "$localtime"
  | "$datetime"
  | "$localdatetime"
  | "$duration"
  | "$point"
  | "$bytes";

/**
 * Converts a value to the JSON in which properties are stored.
 * @throws ValueError `TYPE` for nodes, relationships and paths, which cannot be stored in a
 * property
 */
export function toStored(value: Value): JsonValue {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number" && Number.isFinite(value)) return value;
  if (isList(value)) return value.map(toStored);
  if (isMap(value)) return toStoredMap(value);
  const [tag, content] = tagged(value);
  return { [tag]: content };
}

export function toStoredMap(map: ValueMap): JsonObject {
  const stored: Record<string, JsonValue> = {};
  for (const [key, item] of map) setOwn(stored, storedName(key), toStored(item));
  return stored;
}

/** Sets an own property. A plain assignment to `__proto__` would set the prototype instead. */
export function setOwn<T>(target: Record<string, T>, key: string, value: T): void {
  if (key !== "__proto__") target[key] = value;
  else
    Object.defineProperty(target, key, {
      value,
      enumerable: true,
      writable: true,
      configurable: true,
    });
}

/** Escapes a property name or map key for storage by doubling a leading `$`. */
export const storedName = (name: string): string => (name.startsWith("$") ? `$${name}` : name);

/** The inverse of `storedName`. */
export const plainName = (stored: string): string =>
  stored.startsWith("$$") ? stored.slice(1) : stored;

/** No property is stored under such a name, because `storedName` doubles a leading `$`. */
export const isUnescaped = (stored: string): boolean => /^\$(?!\$)/.test(stored);

function tagged(value: Value): readonly [Tag, JsonValue] {
  if (typeof value === "bigint") return ["$int", String(value)];
  if (typeof value === "number") return ["$float", String(value)];
  if (value instanceof Float) return ["$float", Object.is(value.value, -0) ? "-0" : value.value];
  if (value instanceof Uint8Array) return ["$bytes", Buffer.from(value).toString("base64")];
  if (value instanceof PointValue) {
    const { srid, x, y, z } = value;
    return ["$point", z === null ? [srid, x, y] : [srid, x, y, z]];
  }
  if (value === null || typeof value !== "object" || !("kind" in value)) throw notStorable(value);
  switch (value.kind) {
    case "date":
    case "time":
    case "localtime":
    case "datetime":
    case "localdatetime":
    case "duration":
      return [`$${value.kind}`, value.toString()];
    default:
      throw notStorable(value);
  }
}

function notStorable(value: Value): ValueError {
  return new ValueError("TYPE", `a property cannot hold a ${typeName(value)}`);
}

/** Serializes the stored form as canonical JSON, with sorted keys. */
export function storedText(value: Value): string {
  if (Number.isFinite(value)) return `${value}`;
  if (isList(value)) return `[${value.map(storedText).join(",")}]`;
  if (!isMap(value)) return JSON.stringify(toStored(value));
  const keys = [...value.keys()].sort();
  const parts = keys.map(
    (key) => `${JSON.stringify(storedName(key))}:${storedText(value.get(key) as Value)}`,
  );
  return `{${parts.join(",")}}`;
}

/**
 * The inverse of `toStored`.
 * @throws ValueError `DATA` for an unknown tag or invalid tagged content
 */
export function fromStored(stored: JsonValue): Value {
  if (stored === null || typeof stored === "string" || typeof stored === "boolean") return stored;
  if (typeof stored === "number") return stored === 0 ? 0 : stored;
  if (Array.isArray(stored)) return stored.map(fromStored);
  const map = stored as JsonObject;
  const keys = Object.keys(map);
  const [only] = keys;
  if (keys.length === 1 && only !== undefined && /^\$[^$]/.test(only))
    return fromTagged(only, map[only] as JsonValue);
  return mapFrom(map, keys);
}

function mapFrom(map: JsonObject, keys: readonly string[]): ValueMap {
  const values = new Map<string, Value>();
  for (const key of keys) values.set(plainName(key), fromStored(map[key] as JsonValue));
  return values;
}

const TEXT_READERS: Readonly<Record<string, (text: string) => Value>> = {
  $float: (text) => float(Number(text)),
  $int: (text) => integer(BigInt(text)),
  $date: parseDate,
  $time: parseTime,
  $localtime: parseLocalTime,
  $datetime: parseStoredDateTime,
  $localdatetime: parseLocalDateTime,
  $duration: parseDuration,
  $bytes: (text) => new Uint8Array(Buffer.from(text, "base64")),
};

function fromTagged(tag: string, content: JsonValue): Value {
  if (tag === "$float" && typeof content === "number") return float(content);
  if (tag === "$point" && Array.isArray(content)) {
    const [srid, x, y, z = null] = content as number[];
    return new PointValue(srid as number, x as number, y as number, z);
  }
  const read = Object.hasOwn(TEXT_READERS, tag) ? TEXT_READERS[tag] : undefined;
  if (read !== undefined && typeof content === "string") return read(content);
  throw new ValueError("DATA", `a stored value has the unknown type ${tag.slice(0, 40)}`);
}

/**
 * Normalizes equal numbers to one representation: 1, not `{"$float":1}`. The canonical JSON of the
 * result is the key of an equality index. Returns the same object if nothing changes.
 */
export function normalizeNumbers(stored: JsonValue): JsonValue {
  if (stored === null || typeof stored !== "object") return stored;
  if (Array.isArray(stored)) {
    const items = stored.map(normalizeNumbers);
    return items.every((item, at) => item === stored[at]) ? stored : items;
  }
  const map = stored as JsonObject;
  const keys = Object.keys(map);
  if (keys.length === 1 && (keys[0] === "$float" || keys[0] === "$int"))
    return plainNumber(map, keys[0]);
  let changed: Record<string, JsonValue> | undefined;
  for (const key of keys) {
    const item = normalizeNumbers(map[key] as JsonValue);
    if (item === map[key]) continue;
    changed ??= { ...map };
    setOwn(changed, key, item);
  }
  return changed ?? stored;
}

function plainNumber(map: JsonObject, key: "$float" | "$int"): JsonValue {
  const number = Number(map[key]);
  if (key === "$float") return Number.isFinite(number) ? number + 0 : map;
  return BigInt(number) === BigInt(map[key] as string) ? number : map;
}

/** The inverse of `toStoredMap`. */
export function fromStoredMap(map: JsonObject): ValueMap {
  return mapFrom(map, Object.keys(map));
}

/** Parses the stored JSON of an entity's properties. */
export function parseStoredMap(text: string): ValueMap {
  return fromStoredMap(JSON.parse(text) as JsonObject);
}

class StoredProperties implements PropertySource {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  read(): ValueMap {
    return parseStoredMap(this.text);
  }
}

/** Creates a node whose properties are parsed lazily. */
export function nodeFromStored(node: {
  readonly id: string;
  readonly labels: readonly string[];
  readonly properties: string;
}): NodeValue {
  return new NodeValue(node.id, node.labels, new StoredProperties(node.properties));
}

/** Creates a relationship whose properties are parsed lazily. */
export function edgeFromStored(edge: {
  readonly id: string;
  readonly type: string;
  readonly from: string;
  readonly to: string;
  readonly properties: string;
}): EdgeValue {
  const { id, type, from, to } = edge;
  return new EdgeValue(id, type, from, to, new StoredProperties(edge.properties));
}
