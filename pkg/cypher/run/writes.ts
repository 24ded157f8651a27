import type { SourceEdge } from "../../storage/graph-source.js";
import {
  EdgeValue,
  isList,
  isMap,
  kindOf,
  NodeValue,
  PathValue,
  storedText,
  type Value,
  type ValueMap,
} from "../../values/index.js";
import { wrongType } from "../compile/failures.js";
import { runtimeError } from "../errors.js";
import { CYPHER_LIMITS } from "../limits.js";
import type { Running } from "./running.js";

/** @throws CypherError `InvalidPropertyType` for what no property can hold */
export function checkProperty(value: Value, key: string, at: number): Value {
  if (value === null || typeof value !== "object") return value;
  const bad = isList(value) ? value.find((item) => item === null || !isScalar(item)) : value;
  if (bad === undefined || (!isList(value) && isScalar(value))) return value;
  const inside = isList(value) ? `a list with a ${kindOf(bad)} in it` : `a ${kindOf(value)}`;
  const message = `Property values can only be of primitive types or lists of them, but ${key} is ${inside}`;
  throw runtimeError("TypeError", "InvalidPropertyType", message, at);
}

const COMPOUND: ReadonlySet<string> = new Set(["list", "map", "node", "edge", "path"]);

function isScalar(value: Value): boolean {
  return !COMPOUND.has(kindOf(value));
}

/** The map that SET or CREATE takes, without nulls. */
export function checkedProperties(value: Value, at: number, run: Running): ValueMap {
  if (value instanceof NodeValue) return run.writeSet.currentNode(value)?.properties ?? new Map();
  if (value instanceof EdgeValue) return run.writeSet.currentEdge(value)?.properties ?? new Map();
  if (!isMap(value)) throw wrongType("Map, Node or Relationship", value, at);
  const checked = new Map<string, Value>();
  for (const [key, item] of value) checked.set(key, checkProperty(item, key, at));
  return checked;
}

export function withoutNulls(map: ValueMap): ValueMap {
  for (const value of map.values()) {
    if (value === null) return new Map([...map].filter(([, one]) => one !== null));
  }
  return map;
}

export function createNode(
  labels: readonly string[],
  properties: ValueMap,
  run: Running,
  id?: string,
): NodeValue {
  const present = withoutNulls(properties);
  run.counters.nodesCreated += 1;
  run.counters.labelsAdded += new Set(labels).size;
  run.counters.propertiesSet += present.size;
  return run.writeSet.createNode(id ?? run.context.newId("node"), labels, present);
}

export function createEdge(
  type: string,
  from: NodeValue,
  to: NodeValue,
  properties: ValueMap,
  run: Running,
  id?: string,
): EdgeValue {
  const present = withoutNulls(properties);
  run.counters.relationshipsCreated += 1;
  run.counters.propertiesSet += present.size;
  return run.writeSet.createEdge(id ?? run.context.newId("edge"), type, from.id, to.id, present);
}

/** Writes properties of a node or relationship; null does nothing. */
export function patchThing(thing: Value, patch: ValueMap, at: number, run: Running): void {
  if (thing === null || patch.size === 0) return;
  if (!(thing instanceof NodeValue) && !(thing instanceof EdgeValue)) {
    throw wrongType("Node or Relationship", thing, at);
  }
  const current =
    thing instanceof NodeValue ? run.writeSet.peekNode(thing) : run.writeSet.peekEdge(thing);
  if (current === undefined) return;
  for (const [key, value] of patch) {
    if (value !== null || current.properties.has(key)) run.counters.propertiesSet += 1;
  }
  if (thing instanceof NodeValue) run.writeSet.patchNode(thing, patch);
  else run.writeSet.patchEdge(thing, patch);
}

/**
 * Writes the result of `SET n.x = n.x + k` as an increment.
 * @returns false, having written nothing, unless the old value and the result are safe integers
 */
export function tryIncrement(entity: Value, key: string, result: Value, run: Running): boolean {
  if (!(entity instanceof NodeValue || entity instanceof EdgeValue)) return false;
  const { writeSet, counters } = run;
  const current =
    entity instanceof NodeValue ? writeSet.peekNode(entity) : writeSet.peekEdge(entity);
  if (current === undefined) return false;
  if (![current.properties.get(key) ?? 0, result].every(Number.isSafeInteger)) return false;
  counters.propertiesSet += 1;
  writeSet.increment(entity, key, result);
  return true;
}

/** `SET n = map`: what the map does not have goes. */
export function replaceProperties(thing: Value, map: ValueMap, at: number, run: Running): void {
  if (thing === null) return;
  const current =
    thing instanceof NodeValue
      ? run.writeSet.peekNode(thing)
      : thing instanceof EdgeValue
        ? run.writeSet.peekEdge(thing)
        : undefined;
  const patch = new Map<string, Value>();
  for (const key of current?.properties.keys() ?? []) patch.set(key, null);
  for (const [key, value] of map) patch.set(key, value);
  patchThing(thing, patch, at, run);
}

export function changeLabels(
  thing: Value,
  labels: readonly string[],
  isAdded: boolean,
  at: number,
  run: Running,
): void {
  if (thing === null) return;
  if (!(thing instanceof NodeValue)) throw wrongType("Node", thing, at);
  const current = run.writeSet.peekNode(thing);
  if (current === undefined) return;
  const changed = [...new Set(labels)].filter(
    (label) => current.labels.includes(label) !== isAdded,
  );
  if (isAdded) run.counters.labelsAdded += changed.length;
  else run.counters.labelsRemoved += changed.length;
  const patch = new Map(labels.map((label) => [label, isAdded] as const));
  run.writeSet.patchNode(thing, new Map(), patch);
}

/** Collects what DELETE names: paths stand for all that is in them. */
export function collectDeleted(
  value: Value,
  nodes: Map<string, NodeValue>,
  edges: Map<string, EdgeValue>,
  at: number,
): void {
  if (value === null) return;
  if (value instanceof NodeValue) nodes.set(value.id, value);
  else if (value instanceof EdgeValue) edges.set(value.id, value);
  else if (value instanceof PathValue) {
    for (const node of value.nodes) nodes.set(node.id, node);
    for (const edge of value.edges) edges.set(edge.id, edge);
  } else {
    throw wrongType("Node, Relationship or Path", value, at);
  }
}

export function deleteEdge(edge: EdgeValue, run: Running): void {
  if (run.writeSet.peekEdge(edge) === undefined) return;
  run.counters.relationshipsDeleted += 1;
  run.writeSet.deleteEdge(edge);
}

export function deleteNode(node: NodeValue, detach: boolean, run: Running): void {
  if (run.writeSet.peekNode(node) === undefined) return;
  if (detach) for (const edge of edgesOf(node, run)) deleteEdge(edge, run);
  else run.deletedNodes.set(node.id, node);
  run.counters.nodesDeleted += 1;
  run.writeSet.deleteNode(node);
}

function edgesOf(node: NodeValue, run: Running): readonly EdgeValue[] {
  const found: EdgeValue[] = [];
  let after: SourceEdge | undefined;
  do {
    const page = run.writeSet.edgesOf(
      node.id,
      { direction: "both" },
      after,
      CYPHER_LIMITS.pageSize,
    );
    found.push(...page.items);
    after = page.after;
  } while (after !== undefined);
  return found;
}

/**
 * Asked at the end of a statement: relationships may be deleted after their nodes.
 * @throws CypherError `DeleteConnectedNode`
 */
export function refuseDangling(run: Running): void {
  for (const node of run.deletedNodes.values()) {
    const [left] = run.writeSet.edgesOf(node.id, { direction: "both" }, undefined, 1).items;
    if (left === undefined) continue;
    const message = `Cannot delete node ${node.id}: it still has relationships such as ${left.id}. Delete them first or use DETACH DELETE`;
    throw runtimeError("ConstraintVerificationFailed", "DeleteConnectedNode", message);
  }
}

/** What MERGE makes the same id from: everything that it looked for. */
export function describeMerged(parts: readonly Value[]): string {
  return storedText(parts);
}
