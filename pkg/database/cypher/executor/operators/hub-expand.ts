import type { Key } from "../../../../storage/keyed-graph.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import type { Adjacency, Lookup, StepOf } from "../../planner/plan.ts";
import { compileLookup } from "../automatic-index.ts";
import type { Compiler } from "../compiler.ts";
import { type Operator, PAUSE, type Pauses, perRow, ROW, type Signals } from "../cursor.ts";
import type { ExecutionState } from "../state.ts";
import { adjacencyOf, endsOf } from "./expand.ts";

/** A node with fewer relationships is always expanded. */
const HUB_DEGREE = 16;

/**
 * An expansion whose relationship or far node must have certain property values. At a node with many
 * relationships, it finds the entities with those values instead, and tests whether they are adjacent.
 */
export function compileHubExpand(step: StepOf<"expand">, c: Compiler): Operator {
  const { relationship, isForward, isInto, lookups = [] } = step;
  const [near, far] = endsOf(relationship, isForward);
  const { slot } = relationship.edge;
  const adjacency = adjacencyOf(relationship, isForward);
  const finders = lookups.map((lookup) => ({ lookup, find: compileCandidates(lookup, c) }));
  const neighborsOf = c.local((run) => new Neighbors(run.writeSet, adjacency));
  /** What the last expansion of each hub has visited. */
  const degreesOf = c.local(() => new Map<Key, number>());

  function* expand(node: Key, other: Key | undefined, run: ExecutionState): Signals {
    const neighbors = neighborsOf(run);
    let visited = 0;
    for (neighbors.start(node, other); neighbors.next(); visited += 1) {
      if (run.isDue()) yield PAUSE;
      run.row[slot] = neighbors.edge;
      run.row[far] = neighbors.end;
      yield ROW;
    }
    if (visited >= HUB_DEGREE) degreesOf(run).set(node, visited);
  }

  return perRow(function* (run) {
    const { row } = run;
    const node = row[near] as Key | null;
    const other = isInto ? (row[far] as Key | null) : undefined;
    if (node === null || other === null) return;
    neighborsOf(run).start(node, other);
    const degree = Math.max(degreesOf(run).get(node) ?? 0, neighborsOf(run).createdCount());
    for (const { lookup, find } of degree < HUB_DEGREE ? [] : finders) {
      const keys = yield* find(degree, run);
      if (keys === undefined) continue;
      for (const key of keys) {
        if (lookup.entity === "node") yield* expand(node, key, run);
        const end = lookup.entity === "edge" ? endOf(key, node, adjacency, run) : undefined;
        if (end === undefined || (other ?? end) !== end) continue;
        row[slot] = key;
        row[far] = end;
        yield ROW;
      }
      return;
    }
    yield* expand(node, other, run);
  });
}

/** The entities that may have the values; undefined if finding them costs more than the expansion. */
function compileCandidates(
  lookup: Lookup,
  c: Compiler,
): (degree: number, run: ExecutionState) => Pauses<Key[] | undefined> {
  const prepare = compileLookup(lookup, c);
  return function* (degree, run) {
    const prepared = prepare(run);
    prepared?.index.spend(degree);
    if (prepared === undefined || prepared.index.needsScan) return undefined;
    const keys: Key[] = [];
    for (const page of prepared.index.find(prepared.values)) {
      if (run.isDue()) yield PAUSE;
      if (2 * (keys.length + page.length) > degree) return undefined;
      for (const key of page) keys.push(key);
    }
    return keys;
  };
}

/** The other end of a relationship of the right type, if the pattern can traverse it from a node. */
function endOf(
  edge: Key,
  node: Key,
  { direction }: Adjacency,
  run: ExecutionState,
): Key | undefined {
  const { source, target } = run.graph.ends(edge);
  if (source === node && direction !== "in") return target;
  return target === node && direction !== "out" ? source : undefined;
}
