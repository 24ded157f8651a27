import { invalid } from "../../../admin/invalid-field.ts";
import type { JsonValue } from "../../../base/index.ts";
import { ValueError } from "../../../storage/values/error.ts";
import { fromJson, type JsonFormat, toJson } from "../../../storage/values/json.ts";
import { fromStored, setOwn, storedName, toStored } from "../../../storage/values/stored.ts";
import { withStoredNames } from "../../../storage/values/stored-names.ts";

export type Fields = Readonly<Record<string, unknown>>;

/**
 * Converts the properties of write operations to the JSON form used in storage. There, a key with a
 * single leading `$` is a type tag, as in `{"$int": "1"}`, so user keys such as `$ref` are escaped
 * with a second `$` on write and unescaped on read. With `?types=exact`, the client supplies the
 * tags and does the escaping.
 * @throws ReplicationError `INVALID` for an unknown tag or an invalid tagged value
 */
export function toStoredData(operations: unknown, jsonFormat: JsonFormat): unknown {
  if (!Array.isArray(operations)) return operations;
  const convert = jsonFormat === "exact" ? typed : escaped;
  return operations.map((given: unknown, at) => {
    const operation = withStoredNames(given, jsonFormat === "exact");
    if (!isMap(operation) || !hasDollarKey(operation.properties)) return operation;
    return { ...operation, properties: convert(operation.properties, `ops[${at}].properties`) };
  });
}

/**
 * Validates a property map sent with `types=exact` and returns its stored form. The map itself is
 * never read as a tagged value; only its values may carry type tags.
 */
function typed(properties: unknown, field: string): unknown {
  if (!isMap(properties)) return properties;
  const stored: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(properties)) {
    try {
      if (/^\$(?!\$)/.test(name)) throw new ValueError("DATA", "with types=exact write $$ for $");
      setOwn(stored, name, toStored(fromJson(value as JsonValue, "exact")));
    } catch (error) {
      if (!(error instanceof ValueError)) throw error;
      const where = `${field}.${name}`;
      throw invalid(where, error.message);
    }
  }
  return stored;
}

/** Serializes a response whose properties are in stored form. */
export function serializeResponse(response: unknown, jsonFormat: JsonFormat): string {
  const text = JSON.stringify(response);
  if (jsonFormat === "exact" || !text.includes('"$')) return text;
  return JSON.stringify(toJson(fromStored(JSON.parse(text) as JsonValue), "readable"));
}

export function isMap(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function hasDollarKey(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(hasDollarKey);
  const map = value as Fields;
  for (const key in map) if (key.startsWith("$") || hasDollarKey(map[key])) return true;
  return false;
}

function escaped(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(escaped);
  if (!isMap(value)) return value;
  const map: Record<string, unknown> = {};
  for (const key of Object.keys(value)) setOwn(map, storedName(key), escaped(value[key]));
  return map;
}
