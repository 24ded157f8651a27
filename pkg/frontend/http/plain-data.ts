import type { JsonObject, JsonValue } from "../../base/index.js";
import { ReplicationError } from "../../service/index.js";
import {
  fromJson,
  fromStored,
  type JsonFace,
  setOwn,
  storedName,
  toJson,
  toStored,
  ValueError,
  withStoredNames,
} from "../../values/index.js";

export type Fields = Readonly<Record<string, unknown>>;

/**
 * Over HTTP plain JSON is data. In the store a map key that begins with one `$` is the tag of a typed
 * value, so that people's own keys (`$ref`, `$oid`) get one more on their way in, and lose it again.
 * Who asks for `exact` writes and reads the tags and that one more.
 * @throws ReplicationError `INVALID` for a tag that there is not, or that has no such value
 */
export function toStoredData(operations: unknown, face: JsonFace): unknown {
  if (!Array.isArray(operations)) return operations;
  const convert = face === "exact" ? typed : escaped;
  return operations.map((given: unknown, at) => {
    const operation = withStoredNames(given, face === "exact");
    if (!isMap(operation) || !hasDollarKey(operation.properties)) return operation;
    return { ...operation, properties: convert(operation.properties, `ops[${at}].properties`) };
  });
}

/** The properties themselves are a map, whatever their names; each value may be a tagged one. */
function typed(properties: unknown, field: string): unknown {
  if (!isMap(properties)) return properties;
  const stored: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(properties)) {
    try {
      if (/^\$(?!\$)/.test(name)) throw new ValueError("DATA", "with types=exact write $$ for $");
      setOwn(stored, name, toStored(fromStored(value as JsonValue)));
    } catch (error) {
      if (!(error instanceof ValueError)) throw error;
      const where = `${field}.${name}`;
      throw new ReplicationError("INVALID", `${where}: ${error.message}`, { field: where });
    }
  }
  return stored;
}

/**
 * What is put back as it was shown keeps its type: a date was shown as a text, 1.0 as 1.
 * @param before - the stored properties that it was shown from
 */
export function withTypesOf(before: JsonObject, properties: Fields): JsonObject {
  const stored: Record<string, JsonValue> = {};
  for (const [name, value] of Object.entries(properties)) {
    const key = storedName(name);
    const old = Object.hasOwn(before, key) ? fromStored(before[key] as JsonValue) : null;
    setOwn(stored, key, toStored(fromJson(value as JsonValue, "readable", old)));
  }
  return stored;
}

/** @returns the text of an answer, whose properties are in their stored form */
export function answerText(answer: unknown, face: JsonFace): string {
  const text = JSON.stringify(answer);
  if (face === "exact" || !text.includes('"$')) return text;
  return JSON.stringify(toJson(fromStored(JSON.parse(text) as JsonValue), "readable"));
}

export function isMap(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const hasDollarKey = (value: unknown) => hasKey(value, (key) => key.startsWith("$"));

/** Whether there is a typed value in something stored; people's own keys begin with `$$` there. */
export const hasTag = (stored: unknown) =>
  hasKey(stored, (key) => key.startsWith("$") && !key.startsWith("$$"));

function hasKey(value: unknown, isMeant: (key: string) => boolean): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some((item) => hasKey(item, isMeant));
  const map = value as Fields;
  for (const key in map) if (isMeant(key) || hasKey(map[key], isMeant)) return true;
  return false;
}

function escaped(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(escaped);
  if (!isMap(value)) return value;
  const map: Record<string, unknown> = {};
  for (const key of Object.keys(value)) setOwn(map, storedName(key), escaped(value[key]));
  return map;
}
