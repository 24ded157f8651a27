/** Reads of the graph that APOC procedures share. They see the transaction's own writes. */

import type { EntityKind, Key } from "../../../storage/keyed-graph.ts";
import {
  type EdgeValue,
  integerIfWhole,
  isList,
  kindOf,
  type NodeValue,
  typeName,
  type Value,
} from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import type { ExecutionState } from "../executor/state.ts";
import { Neighbors } from "../graph/neighbors.ts";
import type { Adjacency } from "../planner/plan.ts";
import { badArgument } from "./config.ts";
import { nestedValue, type Pausing } from "./nested-query.ts";

const PAGE = 1_024;

/** The nodes with a label, or all nodes. */
export function* nodesWith({ writeSet }: ExecutionState, label?: string): Generator<Key> {
  const { byKey } = writeSet.nodes;
  for (let after: Key | undefined = 0; after !== undefined;) {
    const page = writeSet.source.keyed.scanNodes(label, after, PAGE);
    for (const key of page.keys) if (!byKey.has(key)) yield key;
    after = page.after;
  }
  for (const { key, value, deleted } of byKey.values())
    if (!deleted && (label === undefined || value.labels.includes(label))) yield key;
}

export interface Link {
  readonly edge: Key;
  /** The node at the other end. */
  readonly end: Key;
}

export function* linksOf(run: ExecutionState, node: Key, adjacency: Adjacency): Generator<Link> {
  const neighbors = new Neighbors(run.writeSet, adjacency);
  for (neighbors.start(node); neighbors.next();) yield { edge: neighbors.edge, end: neighbors.end };
}

export const OUTGOING: Adjacency = { direction: "out", types: undefined };

export const typeOf = (run: ExecutionState, edge: Key): string =>
  run.graph.types(edge)[0] as string;

/**
 * Resolves an argument that is an entity, an element id, an id, a list of these, or null.
 * @throws CypherError for an entity that does not exist
 */
export function* resolveEntities(
  run: ExecutionState,
  kind: EntityKind,
  given: Value,
): Pausing<Key[]> {
  const keys: Key[] = [];
  for (const item of isList(given) ? given : [given]) {
    if (run.isDue()) yield null;
    if (item === null) continue;
    const id = yield* elementIdOf(run, kind, integerIfWhole(item));
    const key =
      kindOf(item) === kind
        ? run.graph.keyOf(item as NodeValue | EdgeValue)
        : run.writeSet[kind === "node" ? "findNode" : "findEdge"](id);
    if (key === undefined || run.graph.isDeleted(kind, key)) {
      const message = `${kind === "node" ? "Node" : "Relationship"} ${id} does not exist`;
      throw runtimeError("EntityNotFound", "DeletedEntityAccess", message);
    }
    keys.push(key);
  }
  return keys;
}

export const resolveNodes = (run: ExecutionState, given: Value): Pausing<Key[]> =>
  resolveEntities(run, "node", given);

function* elementIdOf(run: ExecutionState, kind: EntityKind, item: Value): Pausing<string> {
  if (kindOf(item) === kind) return (item as NodeValue | EdgeValue).id;
  if (typeof item === "string") return item;
  const [noun, pattern] = kind === "node" ? ["node", "(e)"] : ["relationship", "()-[e]->()"];
  if (typeName(item) !== "INTEGER")
    throw badArgument(`Expected a ${noun}, an element id or an id, but got ${typeName(item)}`);
  const text = `MATCH ${pattern} WHERE id(e) = $item RETURN elementId(e)`;
  return String((yield* nestedValue(run, text, { item })) ?? item);
}
