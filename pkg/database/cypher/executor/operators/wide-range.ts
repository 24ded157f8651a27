/** Chooses between an index lookup, which reads SQLite, and a scan, which reads the cache. */

import type { Key, RangeEntry } from "../../../../storage/keyed-graph.ts";
import type { IndexRange, StepOf } from "../../planner/plan.ts";
import type { ExecutionState } from "../state.ts";
import { keyRanges, rangePages } from "./index-range.ts";
import { isUsable, seekPages } from "./index-seek.ts";
import type { SeekValue } from "./key-scan.ts";
import { scanNodes } from "./node-scan.ts";
import { scanRelationshipKeys } from "./relationship-scan.ts";

export type IndexLookup = StepOf<"index-range" | "index-seek">;

/** From this share of a label on, reading its index entries costs more than scanning all of it. */
const WIDE_SHARE = 1 / 4;
/** A lookup of fewer entities is not worth counting. */
const COUNTED_FROM = 64;
/** Entries are counted in this many steps, so several ranges add up and the statement can pause. */
const COUNT_STEPS = 8;
const STEP_ENTRIES_MAX = 32_768;
const RANGES_MAX = 32;

/** @param step - on one index */
export function rangeOf(step: IndexLookup): IndexRange {
  if (step.op === "index-range") return step.range;
  const { index, seek } = step.seeks[0] as (typeof step.seeks)[number];
  return { index, equal: [seek], bounds: [] };
}

/** The entities that a lookup finds, or all of its label or type if it finds many of them. */
export function* lookUpOrScan(
  step: IndexLookup,
  sought: SeekValue,
  run: ExecutionState,
): Generator<readonly Key[], void> {
  const pages =
    step.op === "index-range" ? rangePages(step, sought, run) : seekPages(step.seeks, sought, run);
  if (pages === undefined) return;
  const range = rangeOf(step);
  const { index } = range;
  // A transaction that tracks its reads would conflict with writes outside the range.
  if (step.mayScan && run.writeSet.reads === undefined && index.isOrdered && isUsable(index, run)) {
    const first: Key[] = [];
    while (first.length < COUNTED_FROM) {
      const page = pages.next();
      if (page.done) return yield first;
      first.push(...page.value);
      yield [];
    }
    if (yield* isWide(range, sought, run))
      return yield* (index.entity === "node" ? scanNodes : scanRelationshipKeys)(index.label, run);
    yield first;
  }
  for (let page = pages.next(); !page.done; page = pages.next()) yield page.value;
}

/** Counts entries, because a sample or the state of the cache would make the order of rows vary. */
function* isWide(
  range: IndexRange,
  sought: SeekValue,
  run: ExecutionState,
): Generator<readonly Key[], boolean> {
  const { keyed } = run.graph;
  const { id, entity, label } = range.index;
  // A scan of one type passes over all relationships.
  let missing = WIDE_SHARE * keyed.statistics.count(entity, entity === "node" ? label : undefined);
  const count = Math.min(STEP_ENTRIES_MAX, Math.floor(missing / COUNT_STEPS) + 1);
  let ranges = 0;
  for (const keys of keyRanges(range, sought, run)) {
    if (++ranges > RANGES_MAX) break;
    if (keys === undefined) continue;
    const seek = { index: -id, from: keys.from, to: keys.to, isDescending: false };
    const skip = (after?: RangeEntry) => keyed.skipEntries(seek, after, count);
    for (let last = skip(); last !== undefined; last = skip(last)) {
      missing -= count;
      if (missing <= 0) return true;
      run.countSteps(count);
      yield [];
    }
  }
  return false;
}
