import type { Key } from "../../../../storage/keyed-graph.ts";
import { integerIfWhole } from "../../../../storage/values/index.ts";
import { runtimeError } from "../../errors.ts";
import type { Expr, Segment, StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { type Operator, PAUSE, type Pauses, perRow, ROW, type Signals } from "../cursor.ts";
import { Reservation } from "../memory.ts";
import { compileRange } from "../paths/length-range.ts";
import { type Arc, PathGraph, type SearchSegment } from "../paths/path-graph.ts";
import { type Arcs, PathSearch } from "../paths/path-search.ts";
import { bindLists, compileRounds } from "../paths/rounds.ts";
import type { ExecutionState } from "../state.ts";
import { endsOf } from "./expand.ts";

/** The paths to one end node. */
interface Partition {
  readonly search: PathSearch;
  /** The paths, or groups of paths, that are still to be selected. */
  remaining: number;
}

/** Binds the pattern's variables to a path. Returns false if a predicate rejects it. */
type Bind = (arcs: Arcs, run: ExecutionState) => boolean;

/** Evaluates a path selector or a shortest path function from one known end node, in order of length. */
export function compileSelectPaths(step: StepOf<"select-paths">, c: Compiler): Operator {
  const { selection, isForward, isInto } = step;
  const [near, far] = endsOf(selection, isForward);
  const compiled = selection.segments.map((segment) => compileSegment(segment, c));
  const [countOf, admitsEnd, bind] = [
    compileCount(selection.count, c),
    c.test(step.endPredicates),
    compileBind(step, c),
  ];

  function* select(
    node: Key,
    target: Key | undefined,
    memory: Reservation,
    run: ExecutionState,
  ): Signals {
    const { row } = run;
    const remaining = countOf(run);
    const segments = compiled.map((segmentOf) => segmentOf(run));
    if (segments.some(({ range }) => range.min > range.max)) return;
    const lengthMax = segments.reduce((sum, { longest }) => sum + longest, 0);
    const graph = new PathGraph(segments, { node, isForward }, memory, run);
    let open: Partition[] = [];
    for (let length = 0; length <= lengthMax; length += 1) {
      for (const end of yield* paused(graph.settle(length))) {
        if ((isInto && end.node !== target) || (selection.excludesCycles && end.node === node))
          continue;
        row[far] = end.node;
        if (admitsEnd(row, run))
          open.push({ search: new PathSearch(graph, end, selection.isRepeatable, run), remaining });
      }
      for (const partition of open) {
        row[far] = partition.search.end.node;
        yield* selectOfLength(partition, length, selection.unit === "paths", bind, run);
      }
      if (isInto && open[0]?.remaining === 0) return;
      open = open.filter((one) => one.remaining > 0 && (one.search.hasLonger || !graph.isExplored));
      if (open.length === 0 && graph.isExplored) return;
    }
  }

  return perRow(function* (run) {
    const node = run.row[near] as Key | null;
    const target = isInto ? (run.row[far] as Key | null) : undefined;
    if (node === null || target === null || (selection.excludesCycles && target === node)) return;
    const memory = new Reservation(run.memory);
    try {
      yield* select(node, target, memory, run);
    } finally {
      memory.release();
    }
  });
}

function* paused<T>(steps: Generator<null, T>): Pauses<T> {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return step.value;
    yield PAUSE;
  }
}

function* selectOfLength(
  partition: Partition,
  length: number,
  countsPaths: boolean,
  bind: Bind,
  run: ExecutionState,
): Signals {
  const { search } = partition;
  if (countsPaths && partition.remaining === 1 && length === search.end.distance) {
    const arcs = search.firstPath();
    if (arcs !== undefined && bind(arcs, run)) {
      partition.remaining = 0;
      yield ROW;
      return;
    }
  }
  let isFound = false;
  for (const arcs of search.paths(length)) {
    if (arcs === null) yield PAUSE;
    if (arcs === null || !bind(arcs, run)) continue;
    yield ROW;
    isFound = true;
    if (countsPaths) partition.remaining -= 1;
    if (partition.remaining === 0) return;
  }
  if (isFound && !countsPaths) partition.remaining -= 1;
}

function compileSegment(
  { part, edgePredicates, endPredicates, isEndBound }: Segment,
  c: Compiler,
): (run: ExecutionState) => SearchSegment & { readonly longest: number } {
  const test = c.test(endPredicates);
  const { slot } = part.to;
  const rangeOf = compileRange(part.range, c);
  const rounds = compileRounds(part, edgePredicates, c);
  const admitsEnd: SearchSegment["admitsEnd"] = (node, run) => {
    if (isEndBound) return run.row[slot] === node;
    run.row[slot] = node;
    return test(run.row, run);
  };
  return (run) => {
    const range = rangeOf(run);
    const longest = range.max * (part.kind === "repetition" ? part.edges.length : 1);
    return { range, rounds, admitsEnd, longest };
  };
}

function compileBind({ selection, isForward }: StepOf<"select-paths">, c: Compiler): Bind {
  const { segments, interior } = selection;
  const [setPaths, test] = [c.assign(selection.paths), c.test(selection.predicates)];
  return (arcs, run) => {
    const { row } = run;
    // Segment N is followed by a move without relationships, which starts at its last node.
    const bySegment: Arc[][] = segments.map(() => []);
    const boundaries: Key[] = [];
    for (const arc of isForward ? arcs.toReversed() : arcs) {
      const at = isForward ? arc.from.segment : segments.length - 1 - arc.from.segment;
      if (arc.edges.length > 0) bySegment[at]?.push(arc);
      else if (arc.from.segment < segments.length - 1)
        boundaries[isForward ? at : at - 1] = arc.from.node;
    }
    const unassigned = new Set(interior);
    for (const [at, { part }] of segments.entries()) {
      const own = bySegment[at] as Arc[];
      const edges = own.flatMap((arc) => arc.edges);
      row[part.edge.slot] = part.range === undefined ? (edges[0] as Key) : edges;
      if (part.kind === "repetition") bindLists(part, own, run);
      const boundary = boundaries[at];
      if (boundary === undefined) continue;
      if (unassigned.delete(part.to)) row[part.to.slot] = boundary;
      else if (row[part.to.slot] !== boundary) return false;
    }
    setPaths(row, run);
    return test(row, run);
  };
}

function compileCount(count: Expr, c: Compiler): (run: ExecutionState) => number {
  const evaluate = c.expression(count);
  return (run) => {
    const value = integerIfWhole(evaluate(run.row, run));
    if (typeof value === "number" && Number.isInteger(value) && value >= 1) return value;
    const message = "The number of paths must be an integer of at least 1";
    throw runtimeError(
      "ArgumentError",
      "InvalidArgumentValue",
      message,
      "at" in count ? count.at : undefined,
    );
  };
}
