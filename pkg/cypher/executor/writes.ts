import type { EntityKind, Key } from "../../storage/keyed-graph.js";
import type { EdgeValue, ValueMap } from "../../values/index.js";
import { runtimeError } from "../errors.js";
import type { EdgeEntry, NodeEntry } from "../graph/entries.js";
import { Neighbors } from "../graph/neighbors.js";
import type { Adjacency } from "../planner/plan.js";
import { withoutNulls } from "./property-values.js";
import type { ExecutionState } from "./state.js";

type Entry = NodeEntry | EdgeEntry;

/** An entry of the write set with its undo record, without its properties. */
const ENTRY_BYTES = 400;

function account(run: ExecutionState, properties: ValueMap, storedChars = 0): void {
  run.written.grow(ENTRY_BYTES + 2 * storedChars + run.written.sizeOf(properties));
  run.checkChanges();
}

export function createNode(
  id: string,
  labels: readonly string[],
  properties: ValueMap,
  run: ExecutionState,
): NodeEntry {
  const entry = run.writeSet.createNode(id, labels, withoutNulls(properties));
  run.counters.nodesCreated += 1;
  run.counters.labelsAdded += entry.value.labels.length;
  run.counters.propertiesSet += entry.value.properties.size;
  account(run, properties);
  return entry;
}

export function createEdge(
  value: EdgeValue,
  source: Key,
  target: Key,
  run: ExecutionState,
): EdgeEntry {
  const entry = run.writeSet.createEdge(value, source, target);
  run.counters.relationshipsCreated += 1;
  run.counters.propertiesSet += value.properties.size;
  account(run, value.properties);
  return entry;
}

/** Undefined for an entity that has been deleted. */
export function entryOf(
  kind: EntityKind,
  key: Key | undefined,
  { writeSet }: ExecutionState,
): Entry | undefined {
  if (key === undefined) return undefined;
  return kind === "node" ? writeSet.nodeEntry(key) : writeSet.edgeEntry(key);
}

/** @param isSum - the one value is the result of `SET n.x = n.x + k` */
export function patchProperties(
  entry: Entry,
  patch: ValueMap,
  run: ExecutionState,
  isSum = false,
): void {
  if (patch.size === 0) return;
  const { properties } = entry.value;
  let isIncrement = isSum;
  for (const [key, value] of patch) {
    if (value !== null || properties.has(key)) run.counters.propertiesSet += 1;
    isIncrement &&= Number.isSafeInteger(value) && Number.isSafeInteger(properties.get(key) ?? 0);
  }
  run.writeSet.patch(entry, patch, undefined, isIncrement);
  account(run, patch, entry.patch.size === 0 ? entry.base?.properties.length : 0);
}

export function changeLabels(
  entry: NodeEntry,
  labels: readonly string[],
  isAdded: boolean,
  run: ExecutionState,
): void {
  const changed = [...new Set(labels)].filter(
    (label) => entry.value.labels.includes(label) !== isAdded,
  );
  run.counters[isAdded ? "labelsAdded" : "labelsRemoved"] += changed.length;
  run.writeSet.patch(entry, NOTHING, new Map(labels.map((label) => [label, isAdded])));
  account(run, NOTHING, entry.base?.properties.length);
}

export function deleteEntity(entry: Entry, run: ExecutionState): void {
  run.counters["source" in entry ? "relationshipsDeleted" : "nodesDeleted"] += 1;
  run.writeSet.delete(entry);
  account(run, NOTHING, entry.base?.properties.length);
}

export const ALL_RELATIONSHIPS: Adjacency = { direction: "both", types: undefined };
const NOTHING: ValueMap = new Map();

/**
 * Called at the end of a statement or batch, because relationships may be deleted after their nodes.
 * @throws CypherError `DeleteConnectedNode`
 */
export function refuseDangling(run: ExecutionState): void {
  if (run.deletedNodes.length === 0) return;
  const { graph, writeSet } = run;
  const neighbors = new Neighbors(writeSet, ALL_RELATIONSHIPS);
  for (const node of run.deletedNodes) {
    neighbors.start(node);
    if (!neighbors.next()) continue;
    const message = `Cannot delete node ${graph.id("node", node)}: it still has relationships such as ${graph.id("edge", neighbors.edge)}. Delete them first or use DETACH DELETE`;
    throw runtimeError("ConstraintVerificationFailed", "DeleteConnectedNode", message);
  }
}
