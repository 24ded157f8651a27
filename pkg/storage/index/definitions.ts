import type { JsonObject, JsonValue } from "../../base/index.ts";
import { canonicalText, valueKey } from "../canonical.ts";
import type { IndexRecord } from "../graph/records.ts";
import { hasEntries, type SchemaDefinition, toDefinition } from "./schema-definition.ts";

/**
 * Prefix that no property name can have. A named index or constraint is stored like an ordinary
 * property index, with this prefix and its definition in place of the property name. It therefore
 * needs no table, checksum or snapshot format of its own.
 */
const DEFINITION_PREFIX = "\u0001";

export function isDefinition(index: { readonly property: string }): boolean {
  return index.property.startsWith(DEFINITION_PREFIX);
}

/** Encodes a schema definition for the `property` field of an index record. */
export function definitionText(definition: SchemaDefinition): string {
  const { label: _, ...fields } = toDefinition(definition);
  return DEFINITION_PREFIX + canonicalText(fields);
}

/** Cache of parsed definitions, which are needed for every entity that is written or backfilled. */
const parsed = new WeakMap<object, SchemaDefinition>();

export function definitionOf(index: Omit<IndexRecord, "version" | "hash">): SchemaDefinition {
  let definition = parsed.get(index);
  if (definition === undefined) {
    const { label, property } = index;
    definition = {
      label,
      ...JSON.parse(property.slice(DEFINITION_PREFIX.length)),
    } as SchemaDefinition;
    parsed.set(index, definition);
  }
  return definition;
}

export function isConstraint(index: IndexRecord): boolean {
  return isDefinition(index) && definitionOf(index).type !== "index";
}

export function isOnRelationships(index: Omit<IndexRecord, "version" | "hash">): boolean {
  return isDefinition(index) && definitionOf(index).entity !== undefined;
}

/** An entity's key in an index; undefined if the index has no entry for these properties. */
export function entryKey(
  index: { readonly label: string; readonly property: string },
  properties: JsonObject,
): string | undefined {
  if (!isDefinition(index)) {
    return Object.hasOwn(properties, index.property)
      ? valueKey(properties[index.property] as JsonValue)
      : undefined;
  }
  const definition = definitionOf(index);
  if (!hasEntries(definition)) return undefined;
  const names = definition.properties;
  if (!names.every((name) => hasValue(properties, name))) return undefined;
  const values = names.map((name) => properties[name] as JsonValue);
  return valueKey(values.length === 1 ? (values[0] as JsonValue) : values);
}

/** Whether the index is a named one with entries for exactly these entities and properties. */
export function isIndexOf(index: IndexRecord, wanted: SchemaDefinition): boolean {
  if (index.label !== wanted.label || !isDefinition(index)) return false;
  const definition = definitionOf(index);
  return (
    hasEntries(definition) &&
    definition.entity === wanted.entity &&
    JSON.stringify(definition.properties) === JSON.stringify(wanted.properties)
  );
}

/** Whether two indexes have identical entries, so that one can take over the other's. */
export function hasSameEntries(one: IndexRecord, other: IndexRecord): boolean {
  if (!isDefinition(other)) return false;
  const definition = definitionOf(other);
  return hasEntries(definition) && isIndexOf(one, definition);
}

export function hasValue(properties: JsonObject, name: string): boolean {
  return Object.hasOwn(properties, name) && properties[name] !== null;
}
