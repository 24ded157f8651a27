import {
  type EdgeValue,
  edgeFromStored,
  type NodeValue,
  nodeFromStored,
  storedText,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { EdgeEntry, NodeEntry } from "./entries.ts";

/** The net change to a node that exists in the snapshot. */
export interface NodeChange {
  readonly id: string;
  /** The changed properties. A null value removes the property. */
  readonly properties: ValueMap;
  readonly labelsAdded: readonly string[];
  readonly labelsRemoved: readonly string[];
}

export interface EdgeChange {
  readonly id: string;
  readonly properties: ValueMap;
}

/** The net effect of a transaction. Entities that it both created and deleted are omitted. */
export interface NetChanges {
  readonly nodes: {
    readonly created: readonly NodeValue[];
    readonly changed: readonly NodeChange[];
    readonly deleted: readonly string[];
    /**
     * Entities that were written but ended up unchanged, as when a query sets and removes a dummy
     * property to lock a node.
     */
    readonly touched: readonly string[];
  };
  readonly edges: {
    readonly created: readonly EdgeValue[];
    readonly changed: readonly EdgeChange[];
    readonly deleted: readonly string[];
    readonly touched: readonly string[];
  };
}

export function netChanges(
  nodes: ReadonlyMap<string, NodeEntry>,
  edges: ReadonlyMap<string, EdgeEntry>,
): NetChanges {
  return { nodes: nodeChanges(nodes), edges: edgeChanges(edges) };
}

function nodeChanges(entries: ReadonlyMap<string, NodeEntry>): NetChanges["nodes"] {
  const created: NodeValue[] = [];
  const changed: NodeChange[] = [];
  const deleted: string[] = [];
  const touched: string[] = [];
  for (const [id, entry] of entries) {
    if (entry.base === undefined) {
      if (!entry.deleted) created.push(entry.value);
      continue;
    }
    if (entry.deleted) {
      deleted.push(id);
      continue;
    }
    const had = new Set(entry.base.labels);
    const properties = netPatch(nodeFromStored(entry.base).properties, entry.patch);
    const written = [...entry.labels];
    const labelsAdded = written.filter(([label, set]) => set && !had.has(label)).map(first);
    const labelsRemoved = written.filter(([label, set]) => !set && had.has(label)).map(first);
    if (properties.size + labelsAdded.length + labelsRemoved.length === 0) touched.push(id);
    else changed.push({ id, properties, labelsAdded, labelsRemoved });
  }
  return { created, changed, deleted, touched };
}

const first = ([label]: readonly [string, boolean]): string => label;

function edgeChanges(entries: ReadonlyMap<string, EdgeEntry>): NetChanges["edges"] {
  const created: EdgeValue[] = [];
  const changed: EdgeChange[] = [];
  const deleted: string[] = [];
  const touched: string[] = [];
  for (const [id, entry] of entries) {
    if (entry.base === undefined) {
      if (!entry.deleted) created.push(entry.value);
    } else if (entry.deleted) {
      deleted.push(id);
    } else {
      const properties = netPatch(edgeFromStored(entry.base).properties, entry.patch);
      if (properties.size === 0) touched.push(id);
      else changed.push({ id, properties });
    }
  }
  return { created, changed, deleted, touched };
}

/** Keeps only the patch entries that differ from the stored value. */
function netPatch(before: ValueMap, patch: ValueMap): ValueMap {
  const net = [...patch].filter(([key, value]) => {
    const old = before.get(key) ?? null;
    return value === null || old === null ? value !== old : storedText(value) !== storedText(old);
  });
  return new Map(net);
}
