import type { RangeEntry } from "../../../../storage/graph-source.ts";
import type { Key } from "../../../../storage/keyed-graph.ts";
import type { Value } from "../../../../storage/values/index.ts";
import { orderOf } from "../../graph/written-entities.ts";
import type { IndexRange, Seek, StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import type { Operator } from "../cursor.ts";
import { type KeyRange, keyRange } from "../key-range.ts";
import type { ExecutionState } from "../state.ts";
import { isUsable, scanInstead } from "./index-seek.ts";
import {
  compileSeekValues,
  distinctKeys,
  keyScan,
  paged,
  type SeekValue,
  soughtValues,
} from "./key-scan.ts";
import { compileCount } from "./limit.ts";
import { withWritesInOrder } from "./written-range.ts";

type KeyPages = Generator<readonly Key[], void>;
/** Ends one range early. */
type Cutoff = (pages: KeyPages, orderedBytes: number, run: ExecutionState) => KeyPages;

/** The combinations of the items of several lists that are sought at most. */
const COMBINATIONS_MAX = 10_000;
const NONE: readonly Key[] = [];

export const seeksOfRange = ({ equal, bounds, alternatives = [] }: IndexRange): Seek[] => [
  ...equal,
  ...bounds,
  ...alternatives.flat(),
];

export function compileIndexRange(step: StepOf<"index-range">, c: Compiler): Operator {
  const sought = compileSeekValues(seeksOfRange(step.range), c);
  const cutoff = compileCutoff(step, c);
  return keyScan(step.variable, (run) => rangePages(step, sought, run, cutoff));
}

export function rangePages(
  { range: planned, isDescending }: StepOf<"index-range">,
  sought: SeekValue,
  run: ExecutionState,
  cutoff?: Cutoff,
): KeyPages | undefined {
  const { index } = planned;
  if (!isUsable(index, run)) return scanInstead(index, run);
  const lists = planned.equal.map((seek) => soughtValues(seek, sought(seek, run)));
  if (lists.some(({ length }) => length === 0)) return undefined;
  const range = affordablePart(planned, lists);
  const scan = (values: readonly Value[]): KeyPages | undefined => {
    const keys = keyRangeOf(range, values, sought, run);
    if (keys === undefined) return undefined;
    const seek = { index: -index.id, from: keys.from, to: keys.to, isDescending };
    const stored = paged<RangeEntry>((after, limit) =>
      run.graph.keyed.range(index, seek, after, limit),
    );
    const pages = withWritesInOrder(stored, index, seek, run);
    return cutoff && keys.orderedBytes > 0 && range === planned
      ? cutoff(pages, keys.orderedBytes, run)
      : pages;
  };
  if (lists.every(({ length }) => length === 1)) return scan(lists.map((list) => list[0] as Value));
  const scans = function* (): Generator<Iterable<readonly Key[]>> {
    for (const values of combinations(lists.slice(0, range.equal.length)))
      yield scan(values) ?? [NONE];
  };
  // Truncated keys can be in several ranges.
  return distinctKeys(scans(), run);
}

/** The key range of each combination of listed values; undefined for an empty one. */
export function* keyRanges(
  range: IndexRange,
  sought: SeekValue,
  run: ExecutionState,
): Generator<KeyRange | undefined, void> {
  const lists = range.equal.map((seek) => soughtValues(seek, sought(seek, run)));
  for (const values of combinations(lists)) yield keyRangeOf(range, values, sought, run);
}

/** @param values - one for each equal property */
function keyRangeOf(
  range: IndexRange,
  values: readonly Value[],
  sought: SeekValue,
  run: ExecutionState,
): KeyRange | undefined {
  return keyRange(range, (seek) =>
    range.equal.includes(seek) ? (values[range.equal.indexOf(seek)] as Value) : sought(seek, run),
  );
}

/** Leaves out the properties from the first list on that would make too many combinations. */
function affordablePart(range: IndexRange, lists: readonly (readonly Value[])[]): IndexRange {
  let count = 1;
  for (const [at, { length }] of lists.entries()) {
    if (count > 1 && length > 1 && count * length > COMBINATIONS_MAX)
      return { index: range.index, equal: range.equal.slice(0, at), bounds: [] };
    count *= length;
  }
  return range;
}

function* combinations([first, ...rest]: readonly (readonly Value[])[]): Generator<Value[]> {
  if (first === undefined) yield [];
  else for (const value of first) for (const others of combinations(rest)) yield [value, ...others];
}

/**
 * Keys are passed on one at a time, so that the sort has received all rows of a key before the next.
 * Entries that tie with the last one are needed if its key is truncated, or the sort has further keys.
 */
function compileCutoff(
  { variable: { slot }, range, top, sorted }: StepOf<"index-range">,
  c: Compiler,
): Cutoff | undefined {
  if (top === undefined || sorted === undefined) return undefined;
  const counts = top.map((count) => compileCount(count, c));
  const columns = sorted.properties.map((name) => c.column(range.index.entity, name));
  return function* (pages, orderedBytes, run) {
    const enough = counts.reduce((sum, count) => sum + count(run), run.sortedRows[slot] ?? 0);
    const prefixOf = (key: Key): string =>
      orderOf(columns.map((column) => run.graph.property(key, column))).slice(0, orderedBytes);
    let previous: Key | undefined;
    let last: string | undefined;
    for (const keys of pages) {
      // The consumer can pause only between pages.
      if (keys.length === 0) yield NONE;
      for (const key of keys) {
        if ((run.sortedRows[slot] ?? 0) >= enough) {
          last ??= prefixOf(previous ?? key);
          if ((sorted.isComplete && last.length < orderedBytes) || last !== prefixOf(key)) return;
        }
        previous = key;
        yield [key];
      }
    }
  };
}
