import type { EdgeFilter, RangeEntry, SourceEdge } from "../../storage/graph-source.js";
import {
  EdgeValue,
  Float,
  groupingKey,
  isList,
  isMap,
  NodeValue,
  PathValue,
  type Value,
} from "../../values/index.js";
import type { Page } from "../graph/write-set.js";
import { CYPHER_LIMITS } from "../limits.js";
import type { Row, Rows, Running } from "../run/running.js";
import { expandGroup } from "./group.js";
import { pathOf } from "./path-value.js";
import type { EndSeek, Step } from "./plan.js";
import { keyRange } from "./range.js";
import { idOf, isUsed } from "./row-ids.js";
import { selectPaths } from "./selection.js";
import {
  type EdgeSpec,
  type MatchSpec,
  type PathSpec,
  type Seek,
  slotsOf,
  type Test,
} from "./spec.js";
import { REVERSED, walk } from "./walk.js";

type StepOf<K extends Step["kind"]> = Extract<Step, { kind: K }>;

/** Runs a planned match over rows; each result is a row of its own. */
export function runSteps(spec: MatchSpec, steps: readonly Step[], input: Rows, run: Running): Rows {
  let rows = input;
  const done = new Set<PathSpec>();
  const known = new Set<number>();
  for (const step of steps) {
    for (const slot of filledBy(step)) known.add(slot);
    const isThere = (slot: number) => !spec.fills.has(slot) || known.has(slot);
    const paths = spec.paths.filter(
      (path) => !done.has(path) && [...path.nodes, ...path.edges].every(isThere),
    );
    for (const path of paths) done.add(path);
    rows = run.counted(step, runStep(step, spec, rows, run, acceptor(paths, step.tests)));
  }
  return rows;
}

function filledBy(step: Step): readonly number[] {
  if ("edge" in step) return slotsOf(step.edge);
  return "node" in step ? [step.node.slot] : [];
}

/** Completes the paths that a step has finished, then tests the row. */
function acceptor(paths: readonly PathSpec[], tests: readonly Test[]): Test {
  const [only] = tests;
  if (paths.length === 0 && tests.length === 0) return () => true;
  if (paths.length === 0 && tests.length === 1 && only !== undefined) return only;
  return (row, run) => {
    for (const path of paths) row[path.slot] = pathOf(path, row, run);
    for (const test of tests) if (!test(row, run)) return false;
    return true;
  };
}

function runStep(step: Step, spec: MatchSpec, input: Rows, run: Running, accepts: Test): Rows {
  switch (step.kind) {
    case "filter":
      return filter(input, run, accepts);
    case "all-nodes":
      return scanNodes(step.node.slot, input, run, accepts, (after, limit) =>
        run.writeSet.nodes(after, limit),
      );
    case "label-scan":
      return scanNodes(step.node.slot, input, run, accepts, (after, limit) =>
        run.writeSet.nodesByLabel(step.label, after, limit),
      );
    case "index-seek":
      return seekNodes(step, input, run, accepts);
    case "index-union":
      return seekAny(step, input, run, accepts);
    case "index-range":
      return scanRange(step, spec, input, run, accepts);
    case "node-by-id":
      return nodesById(step, input, run, accepts);
    case "edge-scan":
      return scanEdges(step, input, run, accepts);
    case "expand":
      if (step.edge.group !== undefined) return eachRow(step, input, run, accepts, expandGroup);
      return step.edge.range === undefined
        ? expand(step, input, run, accepts)
        : expandFar(step, input, run, accepts);
    case "bound-edge":
      return fromBoundEdge(step, input, run, accepts);
    case "shortest":
      return eachRow(step, input, run, accepts, selectPaths);
  }
}

function* filter(input: Rows, run: Running, accepts: Test): Rows {
  for (const row of input) if (row === null || accepts(row, run)) yield row;
}

type Fetch<T, A = string> = (after: A | undefined, limit: number) => Page<T, A>;

function* scanNodes<A = string>(
  slot: number,
  input: Rows,
  run: Running,
  accepts: Test,
  fetch: Fetch<NodeValue, A>,
): Rows {
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    let limit: number = CYPHER_LIMITS.firstPageSize;
    let after: A | undefined;
    do {
      const page = fetch(after, limit);
      let next = row.slice();
      for (const node of page.items) {
        next[slot] = node;
        if (!accepts(next, run)) continue;
        yield next;
        next = row.slice();
      }
      after = page.after;
      limit = CYPHER_LIMITS.pageSize;
      if (after !== undefined) yield null;
    } while (after !== undefined);
  }
}

/** Nothing stored equals null, a node, or whatever else no property can hold. */
function isStorable(value: Value): boolean {
  if (value === null || value instanceof NodeValue || value instanceof EdgeValue) return false;
  if (isList(value)) return value.every(isStorable);
  if (isMap(value)) return [...value.values()].every(isStorable);
  return !(value instanceof PathValue);
}

function* seekNodes(step: StepOf<"index-seek">, input: Rows, run: Running, accepts: Test): Rows {
  const { node, label, seek } = step;
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    const wanted = seek.value(row, run);
    const values = seek.how === "one-of" && isList(wanted) ? distinct(wanted) : [wanted];
    for (const value of values) {
      if (!isStorable(value)) continue;
      const fetch: Fetch<NodeValue> = (after, limit) =>
        run.writeSet.nodesByValue(label, seek.key, value, after, limit) ??
        run.writeSet.nodesByLabel(label, after, limit);
      yield* scanNodes(node.slot, single(row), run, accepts, fetch);
    }
  }
}

/** Each node once, whichever of its values was asked for. */
function* seekAny(step: StepOf<"index-union">, input: Rows, run: Running, accepts: Test): Rows {
  const { node, ways } = step;
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    const seen = new Set<string>();
    const isNew: Test = (next) => {
      const { id } = next[node.slot] as NodeValue;
      return !seen.has(id) && seen.add(id) !== undefined;
    };
    const isWanted: Test = (next, running) => isNew(next, running) && accepts(next, running);
    for (const { seek, label = "" } of ways) {
      const way = { ...step, kind: "index-seek", seek, label } as const;
      yield* seekNodes(way, single(row), run, isWanted);
    }
  }
}

function* scanRange(
  step: StepOf<"index-range">,
  spec: MatchSpec,
  input: Rows,
  run: Running,
  accepts: Test,
): Rows {
  const { node, range } = step;
  const { id: index, label } = range.index;
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    const keys = keyRange(range, row, run);
    if (keys === undefined) continue;
    if (!keys.isInOrder) run.unordered.add(spec);
    const seek = { index, ...keys, isDescending: spec.order?.isDescending ?? false };
    const fetch: Fetch<NodeValue, RangeEntry> = (after, limit) =>
      run.writeSet.nodesByRange(label, seek, after, limit);
    yield* scanNodes(node.slot, single(row), run, accepts, fetch);
  }
}

/** The id that `elementId(x)` or, for ids that are numbers, `id(x)` equals. */
function idsOf(seek: Seek, row: Row, run: Running): readonly string[] {
  const wanted = seek.value(row, run);
  const values = seek.how === "one-of" && isList(wanted) ? distinct(wanted) : [wanted];
  const isText = seek.key.toLowerCase() === "elementid";
  return values.flatMap((value) => {
    if (isText) return typeof value === "string" ? [value] : [];
    const number = value instanceof Float ? value.value : value;
    return typeof number === "number" ? [String(number)] : [];
  });
}

function* nodesById(step: StepOf<"node-by-id">, input: Rows, run: Running, accepts: Test): Rows {
  const { node, seek } = step;
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    for (const id of idsOf(seek, row, run)) {
      const found = run.writeSet.node(id);
      const next = row.slice();
      next[node.slot] = found ?? null;
      if (found !== undefined && accepts(next, run)) yield next;
      else if (seek.key.toLowerCase() === "id" && Number(id) >= HASHED_IDS) {
        yield* scanNodes(node.slot, single(row), run, accepts, (after, limit) =>
          run.writeSet.nodes(after, limit),
        );
      }
    }
  }
}

/** From here on `id()` is a hash of an id that is no such number: only a scan finds it. */
const HASHED_IDS = 2 ** 52;

function distinct(values: readonly Value[]): readonly Value[] {
  return values.length < 2 ? values : [...new Map(values.map((v) => [groupingKey(v), v])).values()];
}

/** Both ways round where the pattern has no direction; a loop once. */
function* scanEdges(step: StepOf<"edge-scan">, input: Rows, run: Running, accepts: Test): Rows {
  const { edge, light, others } = step;
  const types: readonly (string | undefined)[] = edge.types ?? [undefined];
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    for (const type of types) {
      let after: string | undefined;
      let limit: number = CYPHER_LIMITS.firstPageSize;
      do {
        const page = run.writeSet.edges(type, after, limit);
        for (const found of page.items) {
          if (isUsed(row, others, found)) continue;
          for (const [from, to] of waysRound(edge, found)) {
            const next = row.slice();
            next[edge.slot] = found;
            next[edge.from] = light[0] ? from : (run.writeSet.node(from) ?? null);
            next[edge.to] = light[1] ? to : (run.writeSet.node(to) ?? null);
            if (accepts(next, run)) yield next;
          }
        }
        after = page.after;
        limit = CYPHER_LIMITS.pageSize;
        if (after !== undefined) yield null;
      } while (after !== undefined);
    }
  }
}

function waysRound(
  { direction }: EdgeSpec,
  { from, to }: EdgeValue,
): readonly (readonly [string, string])[] {
  if (direction === "out") return [[from, to]];
  if (direction === "in") return [[to, from]];
  return from === to
    ? [[from, to]]
    : [
        [from, to],
        [to, from],
      ];
}

function* expand(step: StepOf<"expand">, input: Rows, run: Running, accepts: Test): Rows {
  const { edge, forward, into, light, others, direct } = step;
  const [near, far] = forward ? [edge.from, edge.to] : [edge.to, edge.from];
  const direction = forward ? edge.direction : REVERSED[edge.direction];
  const types: readonly (string | undefined)[] = edge.types ?? [undefined];
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    const start = idOf(row[near] as Value);
    const other = into ? idOf(row[far] as Value) : undefined;
    if (start === undefined || (into && other === undefined)) continue;
    const filters: EdgeFilter[] = types.map((type) => ({ direction, type, other }));
    for (let at = 0; at < filters.length; at += 1) {
      const filter = filters[at] as EdgeFilter;
      let after: SourceEdge | undefined;
      do {
        const page = run.writeSet.edgesOf(start, filter, after, CYPHER_LIMITS.pageSize);
        if (after === undefined && page.after !== undefined && filter.other === undefined) {
          const ends = direct && fewEnds(direct, row, run);
          if (ends !== undefined) {
            filters.push(...ends.map((end) => ({ ...filter, other: end })));
            break;
          }
        }
        for (const found of page.items) {
          if (run.isDue()) yield null;
          if (others.length > 0 && isUsed(row, others, found)) continue;
          const next = row.slice();
          next[edge.slot] = found;
          if (!into) {
            const end = found.from === start ? found.to : found.from;
            next[far] = light ? end : (run.writeSet.node(end) ?? null);
          }
          if (accepts(next, run)) yield next;
        }
        after = page.after;
      } while (after !== undefined);
    }
  }
}

/** The possible other ends, if they are so few that asking for each beats reading a hub's edges. */
function fewEnds({ seek, label }: EndSeek, row: Row, run: Running): readonly string[] | undefined {
  if (label === undefined) {
    const ids = idsOf(seek, row, run);
    return ids.some((id) => Number(id) >= HASHED_IDS) ? undefined : ids;
  }
  const wanted = seek.value(row, run);
  const values = seek.how === "one-of" && isList(wanted) ? distinct(wanted) : [wanted];
  const limit = CYPHER_LIMITS.pageSize;
  const ends: string[] = [];
  for (const value of values) {
    if (!isStorable(value)) continue;
    const page = run.writeSet.nodesByValue(label, seek.key, value, undefined, limit);
    if (page === undefined || page.after !== undefined) return undefined;
    ends.push(...page.items.map(({ id }) => id));
    if (ends.length > limit) return undefined;
  }
  return ends;
}

function* expandFar(step: StepOf<"expand">, input: Rows, run: Running, accepts: Test): Rows {
  const { edge, forward, into, light, others, isRepeatable } = step;
  const [near, far] = forward ? [edge.from, edge.to] : [edge.to, edge.from];
  const direction = forward ? edge.direction : REVERSED[edge.direction];
  const range = edge.range as { min: number; max: number };
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    const start = idOf(row[near] as Value);
    const target = into ? idOf(row[far] as Value) : undefined;
    const given = row[edge.slot] as Value;
    if (start === undefined || (into && target === undefined)) continue;
    const scratch = row.slice();
    const allows = (found: EdgeValue) =>
      !isUsed(row, others, found) && (edge.each?.(found, scratch, run) ?? true);
    const walks = walk({ start, direction, types: edge.types, range, allows, isRepeatable }, run);
    for (const found of walks) {
      if (found === null) {
        yield null;
        continue;
      }
      if (into && found.end !== target) continue;
      const way = forward ? found.edges : [...found.edges].reverse();
      if (step.isGiven && !isSameWay(given, way)) continue;
      const next = row.slice();
      next[edge.slot] = way;
      if (!into) next[far] = light ? found.end : (run.writeSet.node(found.end) ?? null);
      if (accepts(next, run)) yield next;
    }
  }
}

function isSameWay(given: Value, way: readonly EdgeValue[]): boolean {
  if (!isList(given) || given.length !== way.length) return false;
  return way.every((edge, at) => (given[at] as EdgeValue | null)?.id === edge.id);
}

function* fromBoundEdge(
  step: StepOf<"bound-edge">,
  input: Rows,
  run: Running,
  accepts: Test,
): Rows {
  const { edge, seek } = step;
  for (const row of input) {
    if (row === null) {
      yield null;
      continue;
    }
    const all = seek === undefined ? [row[edge.slot]] : edgesById(seek, row, run);
    for (const found of all) {
      if (found instanceof EdgeValue) yield* aroundEdge(step, found, row, run, accepts);
    }
  }
}

function edgesById(seek: Seek, row: Row, run: Running): readonly (EdgeValue | undefined)[] {
  const ids = idsOf(seek, row, run);
  if (!ids.some((id) => Number(id) >= HASHED_IDS)) return ids.map((id) => run.writeSet.edge(id));
  const all: EdgeValue[] = [];
  let after: string | undefined;
  do {
    const page = run.writeSet.edges(undefined, after, CYPHER_LIMITS.pageSize);
    all.push(...page.items);
    after = page.after;
  } while (after !== undefined);
  return all;
}

function* aroundEdge(
  step: StepOf<"bound-edge">,
  found: EdgeValue,
  row: Row,
  run: Running,
  accepts: Test,
): Rows {
  const { edge, others, knownEnds } = step;
  if (edge.types !== undefined && !edge.types.includes(found.type)) return;
  if (run.writeSet.peekEdge(found) === undefined || isUsed(row, others, found)) return;
  for (const ends of waysRound(edge, found)) {
    const next = row.slice();
    next[edge.slot] = found;
    const fits = [edge.from, edge.to].every((slot, at) => {
      const end = ends[at] as string;
      if (knownEnds[at]) return idOf(next[slot] as Value) === end;
      if (at === 1 && edge.from === edge.to) return ends[0] === end;
      next[slot] = run.writeSet.node(end) ?? null;
      return true;
    });
    if (fits && accepts(next, run)) yield next;
  }
}

function* eachRow<S>(
  step: S,
  input: Rows,
  run: Running,
  accepts: Test,
  find: (step: S, row: Row, run: Running, accepts: Test) => Rows,
): Rows {
  for (const row of input) {
    if (row === null) yield null;
    else yield* find(step, row, run, accepts);
  }
}

export function* single(row: Row): Rows {
  yield row;
}
