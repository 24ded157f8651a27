/** Pure decisions about which segments to merge. */

import type { Catalog, Segment, Timeline } from "../catalog.ts";
import { BACKUP_LIMITS } from "../limits.ts";

export type MergeTask = { readonly timeline: Timeline; readonly parts: readonly Segment[] } & (
  | { readonly kind: "merge" }
  /** Deletes the parts, whose entries are all in `cover`. */
  | { readonly kind: "delete"; readonly cover: Segment }
);

/** A segment is merged again only into one this many times its size, which bounds the rewriting. */
const GROWTH_FACTOR = 8;
const PARTS_MAX = 1_000;

/** The share of a full merged segment. */
function weightOf({ sizeBytes, first, index }: Segment): number {
  const { mergedBytes, mergedEntries } = BACKUP_LIMITS;
  return Math.max(sizeBytes / mergedBytes, (index - first + 1) / mergedEntries);
}

/**
 * BK-14: the deletions that earlier merges have made possible, and then the next merges.
 * @param excluded - names of segments and ids of timelines that stay as they are
 */
export function planMerges(
  { timelines, histories: [current] }: Catalog,
  excluded: ReadonlySet<string>,
): MergeTask[] {
  if (current === undefined) return [];
  const recent = new Set(current.segments.slice(-BACKUP_LIMITS.unmergedSegments));
  const origin = current.log.origin?.id ?? null;
  const isOwn = (one: Timeline): boolean =>
    current.timelines.includes(one) || one.identity?.history.origin?.id === origin;
  const deletions: MergeTask[] = [];
  const merges: MergeTask[] = [];
  for (const timeline of timelines.filter((one) => isOwn(one) && !excluded.has(one.id))) {
    const forks = timelines.filter((one) => one.parent === timeline.id).map(({ start }) => start);
    const hasFork = (from: Segment, to: Segment): boolean =>
      forks.some((fork) => fork >= from.first && fork < to.index);
    const covers = coversOf(timeline.segments);
    for (const [cover, parts] of covers) {
      if (parts.length > 0 && !hasFork(cover, cover))
        deletions.push({ kind: "delete", timeline, cover, parts });
    }
    const isFinal = (one: Segment): boolean => weightOf(one) >= 0.5 || excluded.has(one.name);
    const joins = (last: Segment, next: Segment): boolean =>
      next.first <= last.index + 1 &&
      next.term === last.term &&
      // The search for a time relies on the names to show where the clock was set back.
      next.timeMs >= last.timeMs &&
      !(isFinal(last) || isFinal(next) || hasFork(last, next)) &&
      !timeline.snapshots.some(({ index }) => index >= last.first && index <= last.index);
    for (const parts of groupsOf(covers.keys(), recent, joins))
      if (parts.length > 1) merges.push({ kind: "merge", timeline, parts });
  }
  return [...deletions, ...merges];
}

/** Maps each segment that no other one contains to those that it contains. All writers agree. */
function coversOf(segments: readonly Segment[]): Map<Segment, Segment[]> {
  const widestFirst = [...segments].sort(
    (a, b) => a.first - b.first || b.index - a.index || (a.name < b.name ? 1 : -1),
  );
  const covers = new Map<Segment, Segment[]>();
  let parts: Segment[] = [];
  let reached = -1;
  for (const segment of widestFirst) {
    if (segment.index <= reached) parts.push(segment);
    else {
      parts = [];
      reached = segment.index;
      covers.set(segment, parts);
    }
  }
  return covers;
}

function* groupsOf(
  segments: Iterable<Segment>,
  recent: ReadonlySet<Segment>,
  joins: (last: Segment, next: Segment) => boolean,
): Generator<Segment[]> {
  let group: Segment[] = [];
  let weight = 0;
  for (const segment of segments) {
    const last = group.at(-1);
    if (last && (weight >= 1 || group.length >= PARTS_MAX || !joins(last, segment))) {
      yield group;
      group = [];
      weight = 0;
    }
    if (recent.has(segment)) {
      // This group will grow, so its large segments wait for more.
      while (group[0] && weightOf(group[0]) * GROWTH_FACTOR > weight)
        weight -= weightOf(group.shift() as Segment);
      break;
    }
    group.push(segment);
    weight += weightOf(segment);
  }
  yield group;
}
