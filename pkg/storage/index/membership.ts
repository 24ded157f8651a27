/** Evaluates a constraint on one node or relationship. */

import type { JsonObject } from "../../base/index.ts";
import type { EdgeRecord, IndexRecord, NodeRecord } from "../graph/records.ts";
import type { Change, GraphView, WriteSet } from "../graph/write-set.ts";
import { definitionOf, entryKey, hasValue } from "./definitions.ts";
import { hasPropertyType, propertyTypeOf } from "./property-types.ts";
import type { SchemaDefinition } from "./schema-definition.ts";

export type EntityRecord = NodeRecord | EdgeRecord;

export interface Membership {
  /** Required properties that the entity lacks. */
  readonly missing: readonly string[];
  /** The type of the property's value, if the constraint does not allow it. */
  readonly wrongType: string | undefined;
  /** The key that must be unique; undefined if the entity has none. */
  readonly key: string | undefined;
}

/** @returns undefined if the constraint does not apply to the entity */
export function membershipOf(
  constraint: IndexRecord,
  record: EntityRecord | undefined,
): Membership | undefined {
  if (record === undefined || !isCovered(definitionOf(constraint), record)) return undefined;
  return evaluate(constraint, JSON.parse(record.properties));
}

/** Evaluates a constraint on the properties of an entity to which it applies. */
export function evaluate(constraint: IndexRecord, properties: JsonObject): Membership {
  const definition = definitionOf(constraint);
  const { type, properties: names } = definition;
  const isRequired = type === "exists" || type === "key";
  return {
    missing: isRequired ? names.filter((name) => !hasValue(properties, name)) : [],
    wrongType: wrongTypeOf(definition, properties),
    key: entryKey(constraint, properties),
  };
}

/** See `Membership.wrongType`. */
export function wrongTypeOf(
  { propertyType, properties: [name = ""] }: SchemaDefinition,
  properties: JsonObject,
): string | undefined {
  if (propertyType === undefined || !hasValue(properties, name)) return undefined;
  const value = properties[name] ?? null;
  return hasPropertyType(value, propertyType) ? undefined : propertyTypeOf(value);
}

/** The substring test is only a fast filter, because it also finds `P` in the label `a"P`. */
function isCovered({ entity, label }: SchemaDefinition, record: EntityRecord): boolean {
  if ("type" in record) return entity !== undefined && record.type === label;
  const { labels } = record;
  return (
    entity === undefined &&
    labels.includes(JSON.stringify(label)) &&
    JSON.parse(labels).includes(label)
  );
}

/** The changed nodes or the changed relationships, whichever the definition applies to. */
export function changesUnder(
  { entity }: SchemaDefinition,
  writeSet: WriteSet,
): ReadonlyMap<string, Change<EntityRecord>> {
  return entity === undefined ? writeSet.nodes : writeSet.edges;
}

const PAGE = 1_000;

/** The stored entities to which the definition applies, ordered by id. */
export function* scanCovered(
  { entity, label }: SchemaDefinition,
  view: GraphView,
): Iterable<EntityRecord> {
  for (let after: string | undefined = ""; after !== undefined;) {
    const page: readonly EntityRecord[] =
      entity === undefined
        ? view.nodesWithLabel(label, after, PAGE)
        : view.edgesWithType(label, after, PAGE);
    yield* page;
    after = page.at(-1)?.id;
  }
}
