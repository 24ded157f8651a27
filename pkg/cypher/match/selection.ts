import { equals, type Value } from "../../values/index.js";
import type { Row, Rows, Running } from "../run/running.js";
import { type Arc, PathGraph, rangeOf } from "./path-graph.js";
import { type Arcs, PathSearch } from "./path-search.js";
import { pathOf } from "./path-value.js";
import type { Step } from "./plan.js";
import { idOf } from "./row-ids.js";
import type { EdgeSpec, Test } from "./spec.js";

type Shortest = Extract<Step, { readonly kind: "shortest" }>;

/** The paths to one end node. */
interface Partition {
  readonly search: PathSearch;
  /** The input row with both end nodes. */
  readonly row: Row;
  /** The paths, or groups of paths, that are still to be selected. */
  remaining: number;
}

/**
 * Evaluates a path selector or a shortest path function from one known end node, in order of length.
 * `accepts` sees only the selected paths, so it does not affect the selection.
 */
export function* selectPaths(step: Shortest, row: Row, run: Running, accepts: Test): Rows {
  const { edge, selection, forward: isForward, into, endTests } = step;
  const [near, far] = isForward ? [edge.from, edge.to] : [edge.to, edge.from];
  const node = idOf(row[near] as Value);
  const target = into ? idOf(row[far] as Value) : undefined;
  const isExcluded = (end: string): boolean => selection.excludesCycles && end === node;
  if (node === undefined || (into && (target === undefined || isExcluded(target)))) return;
  const remaining = selection.count(row, run);
  const graph = new PathGraph(selection.segments, { node, isForward }, row, run);
  const lengthMax = selection.segments.reduce((sum, { edge }) => sum + longest(edge), 0);
  let open: Partition[] = [];
  for (let length = 0; length <= lengthMax; length += 1) {
    for (const end of yield* graph.settle(length)) {
      if ((into && end.node !== target) || isExcluded(end.node)) continue;
      const own = row.slice();
      if (!into) own[far] = run.writeSet.node(end.node) ?? null;
      if (!endTests.every((test) => test(own, run))) continue;
      const search = new PathSearch(graph, end, selection.isRepeatable, run);
      open.push({ search, row: own, remaining });
    }
    for (const partition of open)
      for (const found of selectOfLength(step, partition, length, run))
        if (found === null || accepts(found, run)) yield found;
    if (into && open[0]?.remaining === 0) return;
    open = open.filter((one) => one.remaining > 0 && (one.search.hasLonger || !graph.isExplored));
    if (open.length === 0 && graph.isExplored) return;
  }
}

const longest = (edge: EdgeSpec): number => rangeOf(edge).max * (edge.group?.edges.length ?? 1);

function* selectOfLength(step: Shortest, partition: Partition, length: number, run: Running): Rows {
  const { search, row } = partition;
  const countsPaths = step.selection.unit === "paths";
  if (countsPaths && partition.remaining === 1 && length === search.end.distance) {
    const arcs = search.firstPath();
    const found = arcs && bind(step, arcs, row, run);
    if (found !== undefined) {
      partition.remaining = 0;
      yield found;
      return;
    }
  }
  let isFound = false;
  for (const arcs of search.paths(length)) {
    const found = arcs && bind(step, arcs, row, run);
    if (found === undefined) continue;
    yield found;
    if (found === null) continue;
    isFound = true;
    if (countsPaths) partition.remaining -= 1;
    if (partition.remaining === 0) return;
  }
  if (isFound && !countsPaths) partition.remaining -= 1;
}

/** Binds the pattern's variables to a path. Returns undefined if a predicate rejects it. */
function bind(
  { selection, forward }: Shortest,
  arcs: Arcs,
  input: Row,
  run: Running,
): Row | undefined {
  const { segments, interior, paths, tests } = selection;
  const row = input.slice();
  const assigned = new Set<number>();
  const assign = (slot: number, value: Value): boolean => {
    if (!interior.has(slot) || assigned.has(slot)) return isSame(row[slot] as Value, value);
    assigned.add(slot);
    row[slot] = value;
    return true;
  };
  // Segment N is followed by a move without relationships, which starts at its last node.
  const bySegment: Arc[][] = segments.map(() => []);
  const boundaries: string[] = [];
  for (const arc of forward ? arcs.toReversed() : arcs) {
    const at = forward ? arc.from.segment : segments.length - 1 - arc.from.segment;
    if (arc.edges.length > 0) bySegment[at]?.push(arc);
    else if (arc.from.segment < segments.length - 1)
      boundaries[forward ? at : at - 1] = arc.from.node;
  }
  for (const [at, { edge }] of segments.entries()) {
    const own = bySegment[at] as Arc[];
    const edges = own.flatMap((arc) => arc.edges);
    if (!assign(edge.slot, edge.range === undefined ? (edges[0] ?? null) : edges)) return;
    for (const { inner, outer } of edge.group?.lists ?? [])
      row[outer] = own.map(({ round }) => round?.[inner] ?? null);
    const boundary = boundaries[at];
    if (boundary !== undefined && !assign(edge.to, run.writeSet.node(boundary) ?? null)) return;
  }
  for (const path of paths) row[path.slot] = pathOf(path, row, run);
  return tests.every((test) => test(row, run)) ? row : undefined;
}

/** A bound node may be represented by its id alone. */
const isSame = (bound: Value, found: Value): boolean =>
  typeof bound === "string" ? bound === idOf(found) : equals(bound, found) === true;
