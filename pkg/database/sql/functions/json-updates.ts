import { SqlError } from "../errors.ts";
import {
  checkEscapes,
  isJsonArray,
  isJsonObject,
  type Json,
  jsonbText,
  jsonKind,
  jsonMembers,
  readJson,
} from "../types/json.ts";
import type { SqlFunction } from "./function.ts";
import { indexOfStep, textsOf } from "./json.ts";

const invalid = (message: string): SqlError => new SqlError("22023", message);

function merged(a: Json, b: Json): Json {
  if (isJsonObject(a) && isJsonObject(b)) return new Map([...a, ...b]);
  return [a, b].flatMap((side) => (isJsonArray(side) ? side : [side]));
}

function withoutKeys(value: Json, keys: readonly (string | null)[]): Json {
  if (isJsonArray(value))
    return value.filter((item) => typeof item !== "string" || !keys.includes(item));
  if (!isJsonObject(value)) throw invalid("cannot delete from scalar");
  return new Map([...value].filter(([key]) => !keys.includes(key)));
}

function withoutIndex(value: Json, index: number): Json {
  if (isJsonObject(value)) throw invalid("cannot delete from object using integer index");
  if (!isJsonArray(value)) throw invalid("cannot delete from scalar");
  return value.filter((_, at) => at !== (index < 0 ? value.length + index : index));
}

/** What happens at the end of a path. `create` replaces a member, or adds it if it is missing. */
type Edit =
  | { readonly kind: "delete" }
  | { readonly kind: "replace" | "create" | "before" | "after"; readonly value: Json };

function edited(value: Json, path: readonly (string | null)[], depth: number, edit: Edit): Json {
  const step = path[depth];
  if (step === null) throw new SqlError("22004", `path element at position ${depth + 1} is null`);
  if (step === undefined) return value;
  const isLast = depth === path.length - 1;
  const descend = (item: Json): Json => edited(item, path, depth + 1, edit);
  if (isJsonArray(value)) {
    const index = indexOfStep(step);
    if (index === undefined)
      throw new SqlError(
        "22P02",
        `path element at position ${depth + 1} is not an integer: "${step}"`,
      );
    const at = index < 0 ? value.length + index : index;
    if (isLast) return editedArray(value, at, edit);
    return value.map((item, position) => (position === at ? descend(item) : item));
  }
  if (!isJsonObject(value)) return value;
  const members = new Map(value);
  const existing = members.get(step);
  if (!isLast) return existing === undefined ? value : members.set(step, descend(existing));
  if (edit.kind === "delete") return withoutKeys(value, [step]);
  if (existing === undefined)
    return edit.kind === "replace" ? value : members.set(step, edit.value);
  if (edit.kind === "before" || edit.kind === "after") throw invalid("cannot replace existing key");
  return members.set(step, edit.value);
}

function editedArray(items: readonly Json[], at: number, edit: Edit): Json {
  if (edit.kind === "delete") return items.filter((_, position) => position !== at);
  if (at < 0 || at >= items.length) {
    if (edit.kind === "replace") return items;
    return at < 0 ? [edit.value, ...items] : [...items, edit.value];
  }
  const before = items.slice(0, edit.kind === "after" ? at + 1 : at);
  return [...before, edit.value, ...items.slice(edit.kind === "before" ? at : at + 1)];
}

function editAtPath(json: string, path: string, edit: Edit): string {
  if (path.startsWith("[[")) throw new SqlError("2202E", "wrong number of array subscripts");
  const value = readJson(json);
  if (!isJsonArray(value) && !isJsonObject(value))
    throw invalid(`cannot ${edit.kind === "delete" ? "delete" : "set"} path in scalar`);
  const isEmpty = (isJsonArray(value) ? value.length : value.size) === 0;
  if (isEmpty && (edit.kind === "delete" || edit.kind === "replace")) return json;
  return jsonbText(edited(value, textsOf(path), 0, edit));
}

/** Works on the text, because `json` keeps duplicate keys and the spelling of numbers. */
function withoutNulls(json: string): string {
  const kind = jsonKind(json);
  if (kind === "string") return JSON.stringify(JSON.parse(json));
  if (kind !== "array" && kind !== "object") return json.trim();
  const members = jsonMembers(json);
  if (kind === "array") return `[${members.map(([, item]) => withoutNulls(item)).join(",")}]`;
  const kept = members.filter(([, item]) => item !== "null");
  return `{${kept.map(([key, item]) => `${JSON.stringify(key)}:${withoutNulls(item)}`).join(",")}}`;
}

/** Functions that return a modified JSON document. */
export const JSON_UPDATE_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  json_merged: (a: string, b: string) => jsonbText(merged(readJson(a), readJson(b))),
  json_without: (json: string, key: string | bigint) => {
    const value = readJson(json);
    return jsonbText(
      typeof key === "string" ? withoutKeys(value, [key]) : withoutIndex(value, Number(key)),
    );
  },
  json_without_keys: (json: string, keys: string) =>
    jsonbText(withoutKeys(readJson(json), textsOf(keys))),
  json_without_path: (json: string, path: string) => editAtPath(json, path, { kind: "delete" }),
  jsonb_set: (json: string, path: string, to: string, createsMissing: bigint) =>
    editAtPath(json, path, { kind: createsMissing ? "create" : "replace", value: readJson(to) }),
  jsonb_insert: (json: string, path: string, to: string, isAfter: bigint) =>
    editAtPath(json, path, { kind: isAfter ? "after" : "before", value: readJson(to) }),
  json_strip_nulls: (json: string) => {
    // Parsing rejects a value that is nested too deeply.
    readJson(checkEscapes(json));
    return withoutNulls(json);
  },
};
