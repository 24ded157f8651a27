import type { Key } from "../../../../storage/keyed-graph.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { type Operator, PAUSE, type Pauses, perRow, ROW } from "../cursor.ts";
import { Reservation } from "../memory.ts";
import { compileHopTest } from "../paths/hops.ts";
import { compileRange } from "../paths/length-range.ts";
import type { ExecutionState } from "../state.ts";
import { adjacencyOf } from "./expand.ts";
import { KEY_BYTES } from "./key-scan.ts";

/** A breadth-first search from one end. */
interface Side {
  readonly neighbors: Neighbors;
  /** For each node that it has reached: the relationship and the node that lead back. */
  readonly parents: Map<Key, readonly [edge: Key, node: Key] | undefined>;
  frontier: Key[];
}

/** Finds one shortest path between two known nodes. The search advances at the smaller frontier. */
export function compileShortestPath(
  { relationship, paths }: StepOf<"shortest-path">,
  c: Compiler,
): Operator {
  const { from, to, edge } = relationship;
  const rangeOf = compileRange(relationship.range, c);
  const allows = compileHopTest(relationship, c);
  const setPaths = c.assign(paths);

  function* search(
    start: Key,
    goal: Key,
    max: number,
    memory: Reservation,
    run: ExecutionState,
  ): Pauses<Key[] | undefined> {
    const [forward, backward] = [start, goal].map(
      (node, at): Side => ({
        neighbors: new Neighbors(run.writeSet, adjacencyOf(relationship, at === 0)),
        parents: new Map([[node, undefined]]),
        frontier: [node],
      }),
    ) as [Side, Side];
    for (let length = 1; length <= max; length += 1) {
      const [side, other] =
        forward.frontier.length <= backward.frontier.length
          ? [forward, backward]
          : [backward, forward];
      const { neighbors, parents, frontier } = side;
      if (frontier.length === 0) break;
      side.frontier = [];
      for (const node of frontier) {
        for (neighbors.start(node); neighbors.next();) {
          const { end } = neighbors;
          if (run.isDue()) yield PAUSE;
          if (parents.has(end) || allows?.(neighbors, side === forward, run) === false) continue;
          memory.grow(3 * KEY_BYTES);
          parents.set(end, [neighbors.edge, node]);
          if (other.parents.has(end))
            return [...wayBack(forward, end).reverse(), ...wayBack(backward, end)];
          side.frontier.push(end);
        }
      }
    }
    return undefined;
  }

  return perRow(function* (run) {
    const { row } = run;
    const [start, goal] = [row[from.slot] as Key | null, row[to.slot] as Key | null];
    if (start === null || goal === null) return;
    const { min, max } = rangeOf(run);
    if (min > max || (start === goal && min > 0)) return;
    const memory = new Reservation(run.memory);
    try {
      row[edge.slot] =
        start === goal ? [] : ((yield* search(start, goal, max, memory, run)) ?? null);
    } finally {
      memory.release();
    }
    if (row[edge.slot] === null) return;
    setPaths(row, run);
    yield ROW;
  });
}

function wayBack({ parents }: Side, node: Key): Key[] {
  const edges: Key[] = [];
  for (let parent = parents.get(node); parent !== undefined; parent = parents.get(parent[1]))
    edges.push(parent[0]);
  return edges;
}
