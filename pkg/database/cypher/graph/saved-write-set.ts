/** A write set as plain data, which can be sent to another thread. */

import type { JsonValue } from "../../../base/index.ts";
import {
  EdgeValue,
  fromStored,
  NodeValue,
  toStored,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { EdgeEntry, MergeOrigin, NodeEntry } from "./entries.ts";
import type { SavedReads } from "./read-tracker.ts";

/** Pairs, because an object would reorder keys that are integers. */
type SavedMap = readonly (readonly [string, JsonValue])[];

interface SavedValues {
  readonly properties: SavedMap;
  readonly patch: SavedMap;
  readonly origin:
    | (Omit<MergeOrigin, "pattern" | "initial"> & Record<"pattern" | "initial", SavedMap>)
    | undefined;
}

type Saved<Entry, Identity> = Omit<Entry, "value" | "patch" | "origin"> &
  SavedValues & { readonly value: Identity };

type SavedNode = Saved<NodeEntry, Pick<NodeValue, "id" | "labels">>;
type SavedEdge = Saved<EdgeEntry, Pick<EdgeValue, "id" | "type" | "from" | "to">>;

export interface SavedWriteSet {
  readonly nodes: readonly SavedNode[];
  readonly edges: readonly SavedEdge[];
  readonly readSet: readonly (readonly [string, { readonly version: number }])[];
  readonly reads: SavedReads | undefined;
  readonly lastKey: number;
}

export function saveNode(entry: NodeEntry): SavedNode {
  const { id, labels } = entry.value;
  return { ...entry, ...saveValues(entry), value: { id, labels } };
}

export function saveEdge(entry: EdgeEntry): SavedEdge {
  const { id, type, from, to } = entry.value;
  return { ...entry, ...saveValues(entry), value: { id, type, from, to } };
}

export function loadNode({ properties, ...saved }: SavedNode): NodeEntry {
  const { id, labels } = saved.value;
  const value = new NodeValue(id, labels, loadMap(properties));
  return { ...saved, ...loadValues(saved), value };
}

export function loadEdge({ properties, ...saved }: SavedEdge): EdgeEntry {
  const { id, type, from, to } = saved.value;
  const value = new EdgeValue(id, type, from, to, loadMap(properties));
  return { ...saved, ...loadValues(saved), value };
}

function saveValues({ value, patch, origin }: NodeEntry | EdgeEntry): SavedValues {
  return {
    properties: saveMap(value.properties),
    patch: saveMap(patch),
    origin: origin && {
      ...origin,
      pattern: saveMap(origin.pattern),
      initial: saveMap(origin.initial),
    },
  };
}

function loadValues({ patch, origin }: Omit<SavedValues, "properties">): {
  readonly patch: ValueMap;
  readonly origin: MergeOrigin | undefined;
} {
  return {
    patch: loadMap(patch),
    origin: origin && {
      ...origin,
      pattern: loadMap(origin.pattern),
      initial: loadMap(origin.initial),
    },
  };
}

const saveMap = (map: ValueMap): SavedMap => [...map].map(([key, value]) => [key, toStored(value)]);

const loadMap = (map: SavedMap): ValueMap =>
  new Map(map.map(([key, value]) => [key, fromStored(value)]));
