import type { JsonObject } from "../../base/index.ts";
import { fromStored, SORT_KEY_BYTES_KEPT, sortKey } from "../values/index.ts";
import { definitionOf, isDefinition } from "./definitions.ts";
import { hasEntries } from "./schema-definition.ts";

type Index = { readonly label: string; readonly property: string };

/** The properties that make up an index's sort key. Empty for a definition without entries. */
export function orderedBy(index: Index): readonly string[] {
  if (!isDefinition(index)) return [index.property];
  const definition = definitionOf(index);
  return hasEntries(definition) ? definition.properties : [];
}

/**
 * An entity's sort key in an index. All properties but the first may be missing.
 * @returns undefined if the entity lacks the first property
 */
export function rangeKey(index: Index, properties: JsonObject): Buffer | undefined {
  const names = orderedBy(index);
  const values = names.map((name) => (Object.hasOwn(properties, name) ? properties[name] : null));
  if ((values[0] ?? null) === null) return undefined;
  const keys = values.map((value) => sortKey(fromStored(value ?? null)));
  const key = keys.length === 1 ? (keys[0] as Buffer) : Buffer.concat(keys);
  return key.subarray(0, SORT_KEY_BYTES_KEPT);
}
