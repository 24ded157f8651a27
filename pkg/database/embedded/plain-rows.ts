import type { JsonObject, JsonValue } from "../../base/index.ts";
import { type Plain, toPlain } from "../../storage/values/plain.ts";
import { fromStored } from "../../storage/values/stored.ts";
import type { Batch } from "../session/index.ts";

/** A record keyed by column name. */
export type PlainRecord = { readonly [column: string]: Plain };

/**
 * Decodes a batch of result rows into records.
 * @param batch - the rows as JSON, in which a key such as `$node` (a type tag) names a value's type
 */
export function toRecords(columns: readonly string[], batch: Batch): PlainRecord[] {
  const text = batch.rows as string;
  let from = 0;
  return batch.ends.map((end) => {
    const row: readonly JsonValue[] = JSON.parse(text.slice(from, end));
    from = end;
    return Object.fromEntries(columns.map((name, at) => [name, plainOf(row[at] ?? null)]));
  });
}

function plainOf(value: JsonValue): Plain {
  if (value === null || typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(plainOf);
  const map = value as JsonObject;
  const [tag = ""] = Object.keys(map);
  if (tag === "$node" || tag === "$edge" || tag === "$path")
    return entityOf(map[tag] as JsonObject);
  if (/^\$[^$]/.test(tag)) return toPlain(fromStored(value));
  return fieldsOf(map);
}

/**
 * Converts a node, a relationship or a path from JSON to a JavaScript object. The nodes and
 * relationships inside a path have no type tag, so they are recognized by field name.
 */
function entityOf(entity: JsonObject): Plain {
  return Object.fromEntries(
    Object.entries(entity).map(([name, item]) => {
      if (name === "properties") return [name, fieldsOf(item as JsonObject)];
      const isPart = name === "nodes" || name === "edges";
      return [name, isPart ? (item as JsonObject[]).map(entityOf) : plainOf(item as JsonValue)];
    }),
  );
}

/** Converts stored properties to JavaScript values. */
export function fieldsOf(map: JsonObject): { readonly [key: string]: Plain } {
  return Object.fromEntries(
    Object.entries(map).map(([key, item]) => [key.replace(/^\$\$/, "$"), plainOf(item)]),
  );
}
