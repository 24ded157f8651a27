import type { EntityKind, Key } from "../../../storage/keyed-graph.ts";
import { type EdgeValue, Float, type Value, type ValueMap } from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import type { CreationColumns } from "../graph/creation-columns.ts";
import type { EdgeEntry, NodeEntry } from "../graph/entries.ts";
import { Neighbors } from "../graph/neighbors.ts";
import type { WriteRole } from "../graph/write-roles.ts";
import { labelSet } from "../graph/write-set.ts";
import type { Adjacency } from "../planner/plan.ts";
import type { EdgeContent, NodeContent } from "./merged-ids.ts";
import { withoutNulls } from "./property-values.ts";
import type { ExecutionState } from "./state.ts";

type Entry = NodeEntry | EdgeEntry;

/** An entry of the write set with its undo record, without its properties. */
const ENTRY_BYTES = 400;

function account(run: ExecutionState, properties: ValueMap, storedChars = 0): void {
  run.memory.hasWrites = true;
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

/**
 * Like `createNode` and `createEdge`, into columns. It is charged the same memory, because a later
 * statement moves the columns to the write set.
 * @returns the entity's key
 */
export function appendEntity(
  id: string,
  content: NodeContent | (EdgeContent & Record<"source" | "target", Key>),
  { nodes, edges, endKeys, endIds }: CreationColumns,
  run: ExecutionState,
): Key {
  const properties = withoutNulls(content.properties);
  run.counters.propertiesSet += properties.size;
  account(run, properties);
  if ("labels" in content) {
    const labels = labelSet(content.labels);
    run.counters.nodesCreated += 1;
    run.counters.labelsAdded += labels.length;
    nodes.add(id, labels, properties);
    return -nodes.ids.length;
  }
  run.counters.relationshipsCreated += 1;
  edges.add(id, [content.type], properties);
  endKeys.push(content.source, content.target);
  endIds.push(content.from, content.to);
  return -edges.ids.length;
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

/** Annotates the entry that the SET or REMOVE item at an offset is about to write. */
export function withTested<T extends Entry>(entry: T, at: number, run: ExecutionState): T {
  const fields = run.context.dependencies?.tested.get(at);
  if (fields === undefined) return entry;
  return { ...entry, tested: [...new Set([...(entry.tested ?? []), ...fields])] };
}

export function patchProperties(
  entry: Entry,
  patch: ValueMap,
  run: ExecutionState,
  role: WriteRole = "computed",
): void {
  if (patch.size === 0) return;
  const { properties } = entry.value;
  let actual = role;
  let written = patch;
  for (const [key, value] of patch) {
    if (value !== null || properties.has(key)) run.counters.propertiesSet += 1;
    if (role !== "increment") continue;
    // Adding to an absent property yields null, which must not remove another region's value.
    if (value === null && !properties.has(key)) written = NOTHING;
    else if (!isWhole(value) || !isWhole(properties.get(key) ?? 0)) actual = "computed";
  }
  run.writeSet.patch(entry, written, undefined, actual);
  account(run, patch, entry.patch.size === 0 ? entry.base?.properties.length : 0);
}

/** Only sums of these are exact in any order. */
function isWhole(value: Value): boolean {
  const number = value instanceof Float ? value.value : value;
  return Number.isSafeInteger(number) && !Object.is(number, -0);
}

/** `SET n = map`. */
export function replaceProperties(
  entry: Entry,
  properties: ValueMap,
  run: ExecutionState,
  role: WriteRole,
): void {
  const removals = [...entry.value.properties.keys()].map((key) => [key, null] as const);
  const patch = new Map([...removals, ...properties]);
  if (!run.context.recordsIntents) patchProperties(entry, patch, run, role);
  else if (patch.size === 0) run.writeSet.annotate(entry, { isReplaced: true });
  else patchProperties({ ...entry, isReplaced: true }, patch, run, role);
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
  const isJoint = run.context.dependencies?.deletesJointly;
  run.writeSet.delete(isJoint ? { ...entry, joint: true } : entry);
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
