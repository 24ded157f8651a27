import type { Key } from "../../../storage/keyed-graph.js";
import { Neighbors } from "../../graph/neighbors.js";
import type { LengthRange, StepOf } from "../../planner/plan.js";
import type { Compiler } from "../compiler.js";
import { type Operator, PAUSE, perRow, ROW } from "../cursor.js";
import { Reservation } from "../memory.js";
import { Numbering } from "../numbering.js";
import type { ExecutionState } from "../state.js";
import { adjacencyOf, compileEach, endsOf } from "./expand.js";
import { KEY_BYTES } from "./key-scan.js";

/**
 * Yields each node that a trail of the pattern reaches, once, by breadth-first search. The start is
 * among them if the minimum length is 0, or if a cycle within the maximum passes through it.
 */
export function compilePruningExpand(
  { relationship, isForward, isInto }: StepOf<"pruning-expand">,
  c: Compiler,
): Operator {
  const [near, far] = endsOf(relationship, isForward);
  const { min, max } = relationship.range as LengthRange;
  const neighborsOf = c.local(
    (run) => new Neighbors(run.writeSet, adjacencyOf(relationship, isForward)),
  );
  const allows = compileEach(relationship, c);
  const isUndirected = relationship.direction === "both";

  /** Yields nodes, and null for a pause. */
  function* reachable(
    start: Key,
    memory: Reservation,
    run: ExecutionState,
  ): Generator<Key | null, void> {
    const neighbors = neighborsOf(run);
    // For each node in the order of discovery: its distance, and the first relationship of its path.
    const [nodes, distances, branches] = [[start], [0], [0]];
    const positions = new Numbering();
    positions.numberOf(start);
    let hasStart = min === 0;
    if (hasStart) yield start;
    for (let at = 0; at < nodes.length && (distances[at] as number) < max; at += 1) {
      const distance = (distances[at] as number) + 1;
      for (neighbors.start(nodes[at] as Key); neighbors.next(); ) {
        const { edge, end } = neighbors;
        if (run.isDue()) yield null;
        if (allows !== undefined && !allows(edge, run)) continue;
        const branch = at === 0 ? edge : (branches[at] as Key);
        const known = positions.numberOf(end);
        if (known === nodes.length) {
          memory.grow(2 * KEY_BYTES);
          nodes.push(end);
          distances.push(distance);
          branches.push(branch);
          yield end;
        } else if (!hasStart) {
          // Without a direction, two paths that leave the start differently close a cycle where they meet.
          const meets =
            isUndirected &&
            branches[known] !== branch &&
            distance + (distances[known] as number) <= max;
          hasStart = known === 0 ? !isUndirected || at === 0 || edge !== branch : meets;
          if (hasStart) yield start;
        }
      }
    }
  }

  return perRow(function* (run) {
    const { row } = run;
    if (row[near] === null || (isInto && row[far] === null) || min > max) return;
    const memory = new Reservation(run.memory);
    try {
      for (const node of reachable(row[near] as Key, memory, run)) {
        if (node === null) yield PAUSE;
        if (node === null || (isInto && node !== row[far])) continue;
        row[far] = node;
        yield ROW;
        if (isInto) return;
      }
    } finally {
      memory.release();
    }
  });
}
