import { SqlError } from "../errors.ts";
import { jsonDateTimeText } from "../temporal/datetime-output.ts";
import { type Cell, elementsOf, type Item, isList, unpackItems } from "../types/arrays.ts";
import {
  checkEscapes,
  documentKey,
  isJsonArray,
  isJsonObject,
  type Json,
  jsonbKey,
  jsonbText,
  jsonKind,
  jsonMembers,
  readJson,
  sortedMembers,
  toJsonb,
} from "../types/json.ts";
import { type TextContext, toText } from "../types/text.ts";
import { elementOf, isArray, isNumber, type SqlType } from "../types/types.ts";
import type { SqlFunction } from "./function.ts";

export type JsonType = "json" | "jsonb";

/** The elements of a `text[]`. */
export const textsOf = (array: string): readonly (string | null)[] =>
  elementsOf(JSON.parse(array)) as readonly (string | null)[];

/** The position that a step of a path names in an array; undefined if it is not an integer. */
export const indexOfStep = (step: string): number | undefined =>
  /^\s*[+-]?\d+$/.test(step) && Math.abs(Number(step)) < 2 ** 31 ? Number(step) : undefined;

/** The source text of an object's field or an array's element. */
function memberOf(json: string, key: string | bigint, type: JsonType): string | undefined {
  const kind = jsonKind(json);
  if (typeof key === "string")
    return kind === "object" ? new Map(jsonMembers(json)).get(key) : undefined;
  if (kind === "array") return jsonMembers(json).at(Number(key))?.[1];
  // `jsonb` stores a scalar as an array of one element.
  return type === "jsonb" && kind !== "object" && (key === 0n || key === -1n) ? json : undefined;
}

function atPath(json: string, path: string): string | undefined {
  let value: string | undefined = json.trim();
  for (const step of textsOf(path)) {
    if (value === undefined || step === null) return undefined;
    const index: number | undefined = jsonKind(value) === "array" ? indexOfStep(step) : undefined;
    value = memberOf(value, index === undefined ? step : BigInt(index), "json");
  }
  return value;
}

/** The result of `->>`: a string without its quotes, and NULL for null. */
export function scalarText(json: string | undefined, type: JsonType): string | null {
  if (json === undefined || json === "null") return null;
  if (json.startsWith('"')) return JSON.parse(checkEscapes(json));
  return type === "jsonb" ? toJsonb(json) : json;
}

function contains(outer: Json | undefined, inner: Json): boolean {
  if (isJsonArray(inner))
    return isJsonArray(outer) && inner.every((item) => outer.some((one) => contains(one, item)));
  if (isJsonObject(inner))
    return isJsonObject(outer) && [...inner].every(([key, item]) => contains(outer.get(key), item));
  if (outer === undefined || isJsonArray(outer) || isJsonObject(outer)) return false;
  return jsonbKey(outer) === jsonbKey(inner);
}

function hasKey(value: Json, key: string): boolean {
  if (isJsonArray(value)) return value.includes(key);
  return isJsonObject(value) ? value.has(key) : value === key;
}

const keysIn = (json: string, keys: string): readonly boolean[] => {
  const value = readJson(json);
  return textsOf(keys).flatMap((key) => (key === null ? [] : hasKey(value, key)));
};

function pretty(value: Json, indent: string): string {
  if (!isJsonArray(value) && !isJsonObject(value)) return jsonbText(value);
  const inner = `${indent}    `;
  const lines = isJsonArray(value)
    ? value.map((item) => pretty(item, inner))
    : sortedMembers(value).map(([key, item]) => `${JSON.stringify(key)}: ${pretty(item, inner)}`);
  const [open, close] = isJsonArray(value) ? "[]" : "{}";
  return `${open}${lines.map((line) => `\n${inner}${line}`).join(",")}\n${indent}${close}`;
}

/** `json` has its strings checked only when they are read. */
const readable = (json: string, type: JsonType): string =>
  type === "json" ? checkEscapes(json) : json;

/** The functions that read JSON. A `json` result keeps its source text. */
export const JSON_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  jsonb_key: (json: string) => Buffer.from(documentKey(json)),
  json_member: (json: string, key: string | bigint, type: JsonType) =>
    memberOf(readable(json, type), key, type),
  json_member_text: (json: string, key: string | bigint, type: JsonType) =>
    scalarText(memberOf(readable(json, type), key, type), type),
  json_path: (json: string, path: string, type: JsonType) => atPath(readable(json, type), path),
  json_path_text: (json: string, path: string, type: JsonType) =>
    scalarText(atPath(readable(json, type), path), type),
  json_contains: (outer: string, inner: string) => {
    const [a, b] = [readJson(outer), readJson(inner)];
    // Only at the top level does an array contain its own scalars.
    return contains(a, isJsonArray(a) && !isJsonArray(b) && !isJsonObject(b) ? [b] : b);
  },
  json_has_key: (json: string, key: string) => hasKey(readJson(json), key),
  json_has_any: (json: string, keys: string) => keysIn(json, keys).includes(true),
  json_has_all: (json: string, keys: string) => !keysIn(json, keys).includes(false),
  jsonb_typeof: jsonKind,
  jsonb_array_length: (json: string) => {
    const kind = jsonKind(json);
    if (kind === "array") return BigInt(jsonMembers(json).length);
    const what = kind === "object" ? "a non-array" : "a scalar";
    throw new SqlError("22023", `cannot get array length of ${what}`);
  },
  jsonb_pretty: (json: string) => pretty(readJson(json), ""),
};

/** The result of `to_json`. */
function jsonOf(item: Item, type: SqlType, context: TextContext): string {
  if (item === null) return "null";
  if (isList(item)) return `[${item.map((one) => jsonOf(one, type, context)).join(",")}]`;
  if (isArray(type))
    return jsonOf(unpackItems(item as string, elementOf(type)), elementOf(type), context);
  if (type === "bool") return String(Number(item) !== 0);
  if (type === "date" || type === "timestamp" || type === "timestamptz")
    return `"${jsonDateTimeText(item as bigint, type, context.style)}"`;
  const text = toText(item, type, context);
  if (type === "json" || type === "jsonb" || (isNumber(type) && /\d$/.test(text))) return text;
  return JSON.stringify(text);
}

/** `json_object`, from the keys and values in turn. */
function objectOfTexts(texts: readonly (string | null)[]): string {
  const members: string[] = [];
  for (let at = 0; at < texts.length; at += 2) {
    if (texts[at] === null) throw new SqlError("22004", "null value not allowed for object key");
    members.push(`${JSON.stringify(texts[at])} : ${JSON.stringify(texts[at + 1])}`);
  }
  return `{${members.join(", ")}}`;
}

/** The key of an object, with its quotes. This function is called with NULL too. */
export const jsonKeyFunction =
  (context: TextContext): SqlFunction =>
  (cell: Cell, type: SqlType, nullState: string) => {
    if (cell === null) throw new SqlError(nullState, "an object key must not be null");
    if (isArray(type) || type === "json" || type === "jsonb")
      throw new SqlError("22023", "key value must be scalar, not array, composite, or json");
    const json = jsonOf(cell, type, context);
    return json.startsWith('"') ? json : `"${json}"`;
  };

export function jsonBuilders(context: TextContext): Readonly<Record<string, SqlFunction>> {
  const mismatch = (message: string) => new SqlError("2202E", message);
  return {
    to_json: (cell: Cell, type: SqlType) => jsonOf(cell, type, context),
    /** `json_agg`, from an array of its inputs. */
    json_of_cells: (cells: string, type: SqlType, separator: string) => {
      const items = unpackItems(cells, isArray(type) ? "text" : elementOf(type));
      if (items.length === 0) return null;
      return `[${items.map((item) => jsonOf(item, type, context)).join(separator)}]`;
    },
    json_of_texts: (keys: string, values?: string) => {
      const [items, others] = [JSON.parse(keys), JSON.parse(values ?? "[]")] as [Item[], Item[]];
      if (values === undefined) {
        const isPairs = items.every(
          (item) => isList(item) && item.length === 2 && !isList(item[0]),
        );
        if (isPairs || (!isList(items[0]) && items.length % 2 === 0))
          return objectOfTexts(textsOf(keys));
        throw mismatch("array must have an even number of elements, or two columns");
      }
      if (isList(items[0]) || isList(others[0])) throw mismatch("wrong number of array subscripts");
      if (items.length !== others.length) throw mismatch("mismatched array dimensions");
      return objectOfTexts(items.flatMap((key, at) => [key, others[at]]) as string[]);
    },
  };
}
