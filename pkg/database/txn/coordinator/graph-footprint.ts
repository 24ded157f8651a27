/**
 * The keys under which graph writes are locked and validated. A serializable read records the key of
 * each entity that it returned, and predicates for the entities that it did not return. A write
 * yields every predicate that its after image may satisfy. These strings travel between nodes, so
 * they are a format (level 4).
 */

import type { JsonValue } from "../../../base/index.ts";
import { valueKey } from "../../../storage/canonical.ts";
import { edgeKey, nodeKey } from "../../../storage/graph/command-keys.ts";
import { isCreation } from "../../../storage/graph/creations.ts";
import type { Operation } from "../../../storage/index.ts";
import type { Lock } from "../locks/lock-modes.ts";

/** Locked in `access share` mode by the creator of a relationship, and exclusively by a deletion. */
export const existenceKey = (id: string): string => `x:${id}`;

/** All longer lists share one key, so that an embedding is never serialized and hashed. */
const KEYED_LIST_ITEMS_MAX = 16;

function keyOfValue(value: JsonValue): string {
  return Array.isArray(value) && value.length > KEYED_LIST_ITEMS_MAX ? "" : valueKey(value);
}

/** Property names and values are in their stored form. */
export const GRAPH_PREDICATES = {
  /** Any write to the graph. */
  any: "g:any",
  schema: "g:schema",
  /** A merge from another region, which may bring back entities that its payload does not describe. */
  merged: "g:merged",
  nodeAdded: "g:node+",
  /** A node is deleted, or may lose a label. */
  nodeRemoved: "g:node-",
  edgeAdded: "g:edge+",
  /** A relationship is deleted, or may change its type. */
  edgeRemoved: "g:edge-",
  /** A node may gain the label. */
  label: (label: string): string => `l:${label}`,
  /** A node may gain the label, and its properties are unknown. */
  relabeled: (label: string): string => `r:${label}`,
  /** A property of a node or relationship is written or removed. */
  property: (name: string): string => `p:${name}`,
  /** A node's property takes an unknown value. */
  incremented: (name: string): string => `w:${name}`,
  /** A node's property takes this value. A patch names no label, so neither does the key. */
  value: (name: string, value: JsonValue): string => `v:${name}\0${keyOfValue(value)}`,
  /** A relationship's property takes this value. */
  edgeValue: (name: string, value: JsonValue): string => `ev:${name}\0${keyOfValue(value)}`,
  type: (type: string): string => `t:${type}`,
  /** The node gains a relationship. */
  adjacency: (nodeId: string): string => `a:${nodeId}`,
} as const;

const P = GRAPH_PREDICATES;

/** The keys that graph operations may change: lock keys, and the predicates of serializable reads. */
export function graphFootprint(operations: readonly Operation[]): string[] {
  const keys = new Set<string>();
  for (const operation of operations) for (const key of keysOf(operation)) keys.add(key);
  if (keys.size > 0) keys.add(P.any);
  return [...keys];
}

function keysOf(operation: Operation): readonly string[] {
  switch (operation.op) {
    case "put_node": {
      const replaced = isCreation(operation) ? [] : [P.nodeRemoved];
      const labels = (operation.labels ?? []).map(P.label);
      return [nodeKey(operation.id), P.nodeAdded, ...replaced, ...labels, ...written(operation)];
    }
    case "patch_node": {
      const { id, labels } = operation;
      const relabeled = labels?.flatMap((label) => [P.label(label), P.relabeled(label)]);
      const changed = relabeled === undefined ? [] : [P.nodeRemoved, ...relabeled];
      return [nodeKey(id), ...changed, ...written(operation)];
    }
    case "increment_node": {
      const { id, property } = operation;
      return [nodeKey(id), P.property(property), P.incremented(property)];
    }
    case "delete_node": {
      const detached = operation.detach === true ? [P.edgeRemoved] : [];
      return [nodeKey(operation.id), existenceKey(operation.id), P.nodeRemoved, ...detached];
    }
    case "put_edge": {
      const { id, type, from, to } = operation;
      const replaced = isCreation(operation) ? [] : [P.edgeRemoved];
      const ends = [P.adjacency(from), P.adjacency(to)];
      return [edgeKey(id), P.edgeAdded, P.type(type), ...ends, ...replaced, ...written(operation)];
    }
    case "delete_edge":
      return [edgeKey(operation.id), P.edgeRemoved];
    case "touch_node":
      return [nodeKey(operation.id)];
    case "patch_edge":
      return [edgeKey(operation.id), ...written(operation)];
    case "increment_edge":
      return [edgeKey(operation.id), P.property(operation.property)];
    case "touch_edge":
      return [edgeKey(operation.id)];
    case "create_index":
    case "drop_index":
    case "create_schema":
    case "drop_schema":
      return [P.schema];
    case "check":
    case "note":
      return [];
  }
}

type PropertyWrite = Extract<Operation, { readonly op: `${"put" | "patch"}_${string}` }>;

function written(operation: PropertyWrite): string[] {
  return [...Object.keys(operation.properties ?? {}).map(P.property), ...valueKeys(operation)];
}

function valueKeys({ op, properties = {} }: PropertyWrite): string[] {
  const predicate = op.endsWith("_node") ? P.value : P.edgeValue;
  return Object.entries(properties).flatMap(([name, value]) =>
    value === null ? [] : predicate(name, value),
  );
}

/**
 * The locks of a write without a transaction. `row exclusive` conflicts with a transaction's
 * `exclusive` lock on an entity and with its `share` lock on a unique value, but not with itself, so
 * such writes do not wait for each other.
 */
export function operationLocks(operations: readonly Operation[]): Lock[] {
  const locks: Lock[] = [];
  for (const operation of operations) {
    if (!("id" in operation)) continue;
    const key = operation.op.endsWith("_node") ? nodeKey(operation.id) : edgeKey(operation.id);
    locks.push({ key, mode: "row exclusive" });
    if ("properties" in operation)
      for (const value of valueKeys(operation)) locks.push({ key: value, mode: "row exclusive" });
    if (operation.op === "delete_node")
      locks.push({ key: existenceKey(operation.id), mode: "access exclusive" });
    if (operation.op === "put_edge")
      for (const end of [operation.from, operation.to])
        locks.push({ key: existenceKey(end), mode: "access share" });
  }
  return locks;
}

/** The keys that changes from another region may affect, given the keys of their entities. */
export function mergeFootprint(entityKeys: readonly string[]): string[] {
  if (entityKeys.length === 0) return [];
  const keys = new Set<string>([P.any, P.merged]);
  for (const key of entityKeys) {
    if (key.startsWith("n:")) keys.add(key).add(existenceKey(key.slice(2)));
    else if (!key.startsWith("u:")) keys.add(key.startsWith("e:") ? key : P.schema);
  }
  return [...keys];
}
