import type { JsonValue } from "../../base/index.js";
import type { Refusal } from "../apply/envelope.js";
import { isFeatureEnabled } from "../apply/format-level.js";
import { SLICE_STEPS, type Slices } from "../apply/slices.js";
import { canonicalText, valueKey } from "../canonical.js";
import { type IndexRecord, indexId, type NodeRecord } from "../graph/records.js";
import type { GraphView, WriteSet } from "../graph/write-set.js";
import type { SchemaDefinition } from "./schema-definition.js";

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
export function definitionText({ name, type, properties }: SchemaDefinition): string {
  return DEFINITION_PREFIX + canonicalText({ name, type, properties });
}

/** Cache of parsed definitions, which are needed for every node that is written or backfilled. */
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

/** The result of evaluating a constraint on one graph node that has the constraint's label. */
export interface Membership {
  /** Required properties that the node lacks. */
  readonly missing: readonly string[];
  /** The key that must be unique; undefined if the node has none. */
  readonly key: string | undefined;
}

/**
 * Returns the node's missing properties and unique key under a constraint; undefined if the
 * constraint does not apply to the node.
 */
export function membershipOf(
  constraint: IndexRecord,
  node: NodeRecord | undefined,
): Membership | undefined {
  const { type, label, properties: names } = definitionOf(constraint);
  if (node === undefined || !hasLabel(node, label)) return undefined;
  const properties: { [name: string]: JsonValue } = JSON.parse(node.properties);
  const missing = type === "unique" ? [] : names.filter((name) => !hasValue(properties, name));
  return { missing, key: entryKey(constraint, properties) };
}

/** The node's key in an index; undefined if the index does not cover the node. */
export function entryKey(
  index: { readonly label: string; readonly property: string },
  properties: { readonly [name: string]: JsonValue },
): string | undefined {
  if (!isDefinition(index)) {
    return Object.hasOwn(properties, index.property)
      ? valueKey(properties[index.property] as JsonValue)
      : undefined;
  }
  const definition = definitionOf(index);
  if (definition.type === "exists") return undefined;
  const names = definition.properties;
  if (!names.every((name) => hasValue(properties, name))) return undefined;
  const values = names.map((name) => properties[name] as JsonValue);
  return valueKey(values.length === 1 ? (values[0] as JsonValue) : values);
}

/** Whether the index is a named one with entries for exactly this label and property list. */
export function isIndexOf(index: IndexRecord, label: string, names: readonly string[]): boolean {
  if (index.label !== label || !isDefinition(index)) return false;
  const { type, properties } = definitionOf(index);
  return type !== "exists" && JSON.stringify(properties) === JSON.stringify(names);
}

/** Whether two indexes have identical entries, so that one can take over the other's. */
export function hasSameEntries(one: IndexRecord, other: IndexRecord): boolean {
  if (!isDefinition(other)) return false;
  const { type, label, properties } = definitionOf(other);
  return type !== "exists" && isIndexOf(one, label, properties);
}

/**
 * Whether the node has the label. The substring test is only a fast filter, because it would also
 * find `P` in the label `a"P`.
 */
function hasLabel({ labels }: NodeRecord, label: string): boolean {
  return labels.includes(JSON.stringify(label)) && JSON.parse(labels).includes(label);
}

function hasValue(properties: { readonly [name: string]: JsonValue }, name: string): boolean {
  return Object.hasOwn(properties, name) && properties[name] !== null;
}

/**
 * Checks the write set against all constraints, including those that the command creates. From data
 * format version 3 on, a write to a node that already violates a constraint may leave that
 * violation in place. Only a merge between regions can cause such a violation.
 * @returns a refusal for the first violation, or undefined
 */
export function* findConstraintViolation(
  writeSet: WriteSet,
  level: number,
): Slices<Refusal | undefined> {
  const known = writeSet.base.definitions();
  let steps = 0;
  const dropped = [...writeSet.indexes.values()].filter(({ after }) => after === undefined);
  const droppedIds = new Set(dropped.map(({ before }) => before && indexId(before)));
  for (const index of known) {
    if (droppedIds.has(indexId(index))) continue;
    const check = new ConstraintCheck(index, writeSet.base, writeSet, level);
    for (const { before, after } of writeSet.nodes.values()) {
      const refusal =
        after === undefined || after === before ? undefined : check.node(after, before);
      if (refusal !== undefined) return refusal;
      if (++steps % SLICE_STEPS === 0) yield;
    }
  }
  for (const { before, after } of writeSet.indexes.values()) {
    if (before !== undefined || after === undefined || !isDefinition(after)) continue;
    const refusal = checkAll(after, writeSet, level);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

const PAGE = 1_000;

/** Validates a new constraint against all existing nodes. */
function checkAll(index: IndexRecord, writeSet: WriteSet, level: number): Refusal | undefined {
  const check = new ConstraintCheck(index, undefined, writeSet, level);
  if (check.definition.type === "index") return undefined;
  if (writeSet.nodes.size === 0 && writeSet.base.isProvenByIndex(index)) return undefined;
  for (const { after } of writeSet.nodes.values()) {
    const refusal = after && check.node(after);
    if (refusal !== undefined) return refusal;
  }
  for (let after = ""; ; ) {
    const nodes = writeSet.base.nodesWithLabel(index.label, after, PAGE);
    for (const node of nodes) {
      const refusal = writeSet.nodes.has(node.id) ? undefined : check.node(node);
      if (refusal !== undefined) return refusal;
    }
    const last = nodes.at(-1);
    if (last === undefined) return undefined;
    after = last.id;
  }
}

class ConstraintCheck {
  readonly definition: SchemaDefinition;
  readonly #index: IndexRecord;
  /**
   * The store in which duplicate keys are looked up; undefined for a new constraint, whose index
   * does not exist yet.
   */
  readonly #indexedStore: GraphView | undefined;
  readonly #writeSet: WriteSet;
  readonly #keepsViolations: boolean;
  readonly #matchesWholeLabels: boolean;
  /**
   * For each unique key: the last node checked that has the key, and whether the command newly
   * assigned the key to any checked node.
   */
  readonly #seen = new Map<string, { readonly id: string; readonly isNew: boolean }>();

  constructor(
    index: IndexRecord,
    indexedStore: GraphView | undefined,
    writeSet: WriteSet,
    level: number,
  ) {
    this.#keepsViolations = isFeatureEnabled("existingViolations", level);
    this.#matchesWholeLabels = isFeatureEnabled("wholeLabels", level);
    this.definition = definitionOf(index);
    this.#index = index;
    this.#indexedStore = indexedStore;
    this.#writeSet = writeSet;
  }

  /**
   * Checks one node against the constraint, and returns a refusal if the node violates it.
   * @param before - the node before the command
   */
  node(node: NodeRecord, before?: NodeRecord): Refusal | undefined {
    const { type, label, properties: names } = this.definition;
    if (type === "index" || !node.labels.includes(JSON.stringify(label))) return undefined;
    if (this.#matchesWholeLabels && !hasLabel(node, label)) return undefined;
    const properties: { [name: string]: JsonValue } = JSON.parse(node.properties);
    const was = this.#keepsViolations ? membershipOf(this.#index, before) : undefined;
    const missing = names.filter((name) => !hasValue(properties, name));
    if (missing.length > 0) {
      const lost = missing.find((name) => !was?.missing.includes(name));
      if (type === "unique" || lost === undefined) return undefined;
      return this.#refuse(`node "${node.id}" has no ${lost}`);
    }
    if (type === "exists") return undefined;
    const key = entryKey(this.#index, properties) as string;
    const seen = this.#seen.get(key);
    const isNew = was?.key !== key || seen?.isNew === true;
    this.#seen.set(key, { id: node.id, isNew });
    const other = isNew ? (seen?.id ?? this.#findStoredDuplicate(key, node.id)) : undefined;
    if (other === undefined || other === node.id) return undefined;
    return this.#refuse(`nodes "${other}" and "${node.id}" have the same ${names.join(", ")}`);
  }

  /** Finds another node with this key among those that the command does not modify. */
  #findStoredDuplicate(key: string, exceptId: string): string | undefined {
    const changed = this.#writeSet.nodes;
    const holders = this.#indexedStore?.nodesWithKey(this.#index, key, changed.size + 1) ?? [];
    return holders.find((id) => id !== exceptId && !changed.has(id));
  }

  #refuse(reason: string): Refusal {
    const { name, label } = this.definition;
    return { code: "CONSTRAINT_VIOLATED", message: `constraint "${name}" on ${label}: ${reason}` };
  }
}
