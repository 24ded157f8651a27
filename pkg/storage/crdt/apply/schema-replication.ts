import type { JsonValue } from "../../../base/index.ts";
import { isFeatureEnabled } from "../../apply/format-level.ts";
import { type IndexRecord, indexId, indexRecord } from "../../graph/records.ts";
import type { WriteSet } from "../../graph/write-set.ts";
import { definitionOf, definitionText, isDefinition } from "../../index/definitions.ts";
import {
  DEFINITION_TYPES,
  extensionProblem,
  isExtended,
  type SchemaDefinition,
  toDefinition,
} from "../../index/schema-definition.ts";
import type { EntityWrite } from "../merge/write-change.ts";
import type { RegionStore } from "../store/region-store.ts";

/**
 * The definition of an index or constraint. Between regions it is replicated as a CRDT entity with
 * two multi-value registers: one for its existence and one, `shape`, for this definition.
 * Definitions therefore merge, conflict and leave tombstones as graph edges do. A named definition
 * has the key `d:NAME`, an unnamed index `i:["LABEL","PROPERTY"]`.
 */
type SchemaShape = SchemaDefinition | { readonly label: string; readonly property: string };
type Fields = Readonly<Record<string, unknown>>;

export function isSchemaKey(key: string): boolean {
  return key.startsWith("d:") || key.startsWith("i:");
}

export function schemaKeyOf(index: IndexRecord): string {
  return keyOfShape(shapeOf(index));
}

/** Validates a definition from another region against its key. */
export function isShapeOf(key: string, shape: Fields, level: number): boolean {
  const { label, property } = shape;
  const isValid =
    "name" in shape
      ? isValidDefinition(shape, level)
      : isName(label) && isName(property) && !isDefinition({ property });
  return isValid && keyOfShape(shape as unknown as SchemaShape) === key;
}

function isValidDefinition(shape: Fields, level: number): boolean {
  const { name, type, label, properties, indexType } = shape;
  if (!isName(name) || !DEFINITION_TYPES.some((known) => known === type)) return false;
  if (isExtended(shape) && !isFeatureEnabled("extendedSchema", level)) return false;
  if (extensionProblem(shape, isFeatureEnabled("searchIndexes", level))) return false;
  if (indexType === "lookup") return true;
  return (
    isName(label) && Array.isArray(properties) && properties.length > 0 && properties.every(isName)
  );
}

/** A drop and a create of the same name become one write. */
export function schemaWrites(writeSet: WriteSet): readonly EntityWrite[] {
  const writes = new Map<string, EntityWrite>();
  for (const { before, after } of writeSet.indexes.values()) {
    if (after !== undefined) writes.set(schemaKeyOf(after), creationOf(after));
    else if (before !== undefined) {
      const key = schemaKeyOf(before);
      if (!writes.has(key)) writes.set(key, { key, existence: false });
    }
  }
  return [...writes.values()];
}

/**
 * Returns a CRDT write that creates each index and constraint that is not replicated to other
 * regions yet. Such a definition was created before multi-region replication was initialized, or
 * before the cluster was upgraded to format version 3, which added schema replication. The writes
 * are sorted by key, so that all nodes of the region assign them the same sequence numbers.
 */
export function unpublishedSchema(store: RegionStore): readonly EntityWrite[] {
  return [...store.allIndexes()]
    .map(creationOf)
    .filter(({ key }) => store.entity(key) === undefined)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
}

/**
 * Makes the local index under `key` match the merged definition. A constraint is installed even if
 * local data violates it.
 * @param shape - the merged definition; undefined drops the index
 */
export function reconcileSchema(
  writeSet: WriteSet,
  key: string,
  shape: JsonValue | undefined,
  { view, version }: { readonly view: RegionStore; readonly version: number },
): void {
  const current = storedIndex(view, key);
  const wanted =
    shape === undefined ? undefined : recordOf(shape as unknown as SchemaShape, version);
  if (current !== undefined && wanted !== undefined && indexId(current) === indexId(wanted)) return;
  if (current !== undefined) writeSet.setIndex(current, undefined);
  if (wanted !== undefined) writeSet.setIndex(undefined, wanted);
}

function storedIndex(store: RegionStore, key: string): IndexRecord | undefined {
  for (const index of store.allIndexes()) if (schemaKeyOf(index) === key) return index;
  return undefined;
}

function creationOf(index: IndexRecord): EntityWrite {
  const shape = shapeOf(index);
  return { key: keyOfShape(shape), existence: true, shape: shape as unknown as JsonValue };
}

function shapeOf(index: IndexRecord): SchemaShape {
  if (!isDefinition(index)) return { label: index.label, property: index.property };
  return toDefinition(definitionOf(index));
}

function recordOf(shape: SchemaShape, version: number): IndexRecord {
  const property = "name" in shape ? definitionText(shape) : shape.property;
  return indexRecord({ label: shape.label, property, version });
}

function keyOfShape(shape: SchemaShape): string {
  return "name" in shape ? `d:${shape.name}` : `i:${JSON.stringify([shape.label, shape.property])}`;
}

function isName(value: unknown): value is string {
  return typeof value === "string" && value !== "";
}
