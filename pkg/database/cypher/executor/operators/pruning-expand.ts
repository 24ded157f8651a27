import type { Key } from "../../../../storage/keyed-graph.ts";
import { Neighbors } from "../../graph/neighbors.ts";
import type { LengthRange, StepOf } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { type Operator, PAUSE, perRow, ROW, type Signals } from "../cursor.ts";
import { Reservation } from "../memory.ts";
import { Numbering } from "../numbering.ts";
import { Detours } from "../paths/detours.ts";
import {
  compileHopTest,
  edgesBack,
  extended,
  type HopTest,
  joined,
  type Link,
  rootAt,
  testsNodes,
} from "../paths/hops.ts";
import { compileRange } from "../paths/length-range.ts";
import type { ExecutionState } from "../state.ts";
import { adjacencyOf, endsOf } from "./expand.ts";
import { KEY_BYTES } from "./key-scan.ts";

/** What all searches of a step share. */
interface Search {
  readonly isForward: boolean;
  readonly isUndirected: boolean;
  /** The breadth-first search itself can tell whether a trail returns to the start. */
  readonly findsCycles: boolean;
  /** A recheck reads the relationships of a path to each node. */
  readonly keepsWalks: boolean;
  readonly allows: HopTest | undefined;
  readonly neighborsOf: (run: ExecutionState) => Neighbors;
  /** Binds a node that a trail reaches. @returns whether it is a row */
  readonly bind: (node: Key, walk: Link | undefined, run: ExecutionState) => boolean;
}

/**
 * Yields each node that a trail of the pattern reaches, once. A breadth-first search finds those at
 * the minimum distance or beyond, and `Detours` decides the nearer ones.
 */
export function compilePruningExpand(
  { relationship, isForward, isInto }: StepOf<"pruning-expand">,
  c: Compiler,
  live: Live,
): Operator {
  const [near, far] = endsOf(relationship, isForward);
  const rangeOf = compileRange(relationship.range, c);
  const isUndirected = relationship.direction === "both";
  const allows = compileHopTest(relationship, c);
  const keepsWalks = live.after().includes(relationship.edge);
  const search: Search = {
    isForward,
    isUndirected,
    findsCycles: relationship.range?.min === 1 && !(isUndirected && testsNodes(relationship)),
    keepsWalks,
    allows,
    neighborsOf: c.local(
      (run) => new Neighbors(run.writeSet, adjacencyOf(relationship, isForward)),
    ),
    bind: (node, walk, { row }) => {
      if (isInto && node !== row[far]) return false;
      row[far] = node;
      if (!keepsWalks) return true;
      const edges = edgesBack(walk as Link);
      row[relationship.edge.slot] = isForward ? edges.reverse() : edges;
      return true;
    },
  };
  return perRow(function* (run) {
    const start = run.row[near] as Key | null;
    const target = isInto ? (run.row[far] as Key | null) : undefined;
    if (start === null || target === null) return;
    const range = rangeOf(run);
    if (range.min > range.max) return;
    const memory = new Reservation(run.memory);
    try {
      const nearer = new Set<Key>();
      yield* breadthFirst(search, range, { start, target, nearer }, memory, run);
      if (nearer.size === 0) return;
      const detours = new Detours({ ...relationship, range }, isForward, allows, run);
      for (const walk of detours.from(rootAt(start), nearer))
        yield walk !== null && search.bind(walk.node, walk, run) ? ROW : PAUSE;
    } finally {
      memory.release();
    }
  });
}

/** @param nearer - receives the wanted nodes that the search cannot decide */
function* breadthFirst(
  { isForward, isUndirected, findsCycles, keepsWalks, allows, neighborsOf, bind }: Search,
  { min, max }: LengthRange,
  { start, target, nearer }: { start: Key; target: Key | undefined; nearer: Set<Key> },
  memory: Reservation,
  run: ExecutionState,
): Signals {
  const neighbors = neighborsOf(run);
  // For each node in the order of discovery: its distance, and the first relationship of its path.
  const [nodes, distances, branches] = [[start], [0], [0]];
  const walks = keepsWalks ? [rootAt(start)] : undefined;
  const positions = new Numbering();
  positions.numberOf(start);
  let seeksCycle = findsCycles && (target ?? start) === start;
  if (min === 0 && bind(start, walks?.[0], run)) yield ROW;
  if (min > 0 && !findsCycles && (target ?? start) === start) nearer.add(start);
  if (target === start && !seeksCycle) return;
  for (let at = 0; at < nodes.length && (distances[at] as number) < max; at += 1) {
    const node = nodes[at] as Key;
    const distance = (distances[at] as number) + 1;
    for (neighbors.start(node); neighbors.next();) {
      const { edge, end } = neighbors;
      if (run.isDue()) yield PAUSE;
      if (allows !== undefined && !allows(neighbors, isForward, run)) continue;
      const branch = at === 0 ? edge : (branches[at] as Key);
      const known = positions.numberOf(end);
      const walk = walks && extended(walks[at] as Link, edge, end);
      if (known === nodes.length) {
        memory.grow((keepsWalks ? 4 : 2) * KEY_BYTES);
        nodes.push(end);
        distances.push(distance);
        branches.push(branch);
        walks?.push(walk as Link);
        if (distance < min && (target ?? end) === end) nearer.add(end);
        if (distance >= min && bind(end, walk, run)) yield ROW;
        if (end === target) return;
      } else if (seeksCycle) {
        // Without a direction, two paths that leave the start differently close a cycle where they meet.
        const meets =
          isUndirected &&
          branches[known] !== branch &&
          distance + (distances[known] as number) <= max;
        if (!(known === 0 ? !isUndirected || at === 0 || edge !== branch : meets)) continue;
        seeksCycle = false;
        if (bind(start, walks && joined(walk as Link, walks[known] as Link), run)) yield ROW;
        if (target === start) return;
      }
    }
  }
}
