import { SqlError } from "../errors.js";
import { jsonbText } from "../types/json.js";
import type { SqlFunction } from "./function.js";

type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

const isObject = (value: Json): value is { [key: string]: Json } =>
  typeof value === "object" && value !== null && !Array.isArray(value);

function merged(a: Json, b: Json): Json {
  if (isObject(a) && isObject(b)) return { ...a, ...b };
  return [a, b].flatMap((side) => (Array.isArray(side) ? side : [side]));
}

function without(value: Json, key: string | bigint): Json {
  if (typeof key === "bigint") {
    if (!Array.isArray(value))
      throw new SqlError("22023", "cannot delete from object using integer index");
    const at = key < 0n ? value.length + Number(key) : Number(key);
    return value.filter((_, index) => index !== at);
  }
  if (Array.isArray(value)) return value.filter((item) => item !== key);
  if (!isObject(value)) throw new SqlError("22023", "cannot delete from scalar");
  return Object.fromEntries(Object.entries(value).filter(([name]) => name !== key));
}

/**
 * Implements `jsonb_set`.
 * @param createsMissing - add the last path element if it is missing and its parent exists
 */
function put(
  value: Json,
  [key, ...rest]: readonly string[],
  to: Json,
  createsMissing: boolean,
): Json {
  if (key === undefined) return to;
  if (Array.isArray(value)) {
    if (!/^-?\d+$/.test(key))
      throw new SqlError("22P02", `path element is not an integer: "${key}"`);
    const at = Number(key) < 0 ? value.length + Number(key) : Number(key);
    const item = value[at];
    if (item !== undefined)
      return value.map((one, index) => (index === at ? put(one, rest, to, createsMissing) : one));
    if (!createsMissing || rest.length > 0) return value;
    return at < 0 ? [to, ...value] : [...value, to];
  }
  if (!isObject(value)) return value;
  const inner = Object.hasOwn(value, key) ? value[key] : undefined;
  if (inner !== undefined) return { ...value, [key]: put(inner, rest, to, createsMissing) };
  return createsMissing && rest.length === 0 ? { ...value, [key]: to } : value;
}

const parse = (json: string) => JSON.parse(json) as Json;

/** Functions that return a modified JSON document. */
export const JSON_UPDATE_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  json_merged: (a: string, b: string) => jsonbText(merged(parse(a), parse(b))),
  json_without: (json: string, key: string | bigint) => jsonbText(without(parse(json), key)),
  jsonb_set: (json: string, path: string, to: string, createsMissing: bigint) =>
    jsonbText(
      put(parse(json), JSON.parse(path) as readonly string[], parse(to), createsMissing === 1n),
    ),
};
