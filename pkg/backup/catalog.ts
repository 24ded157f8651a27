/**
 * The structure of a backup, derived from its object names. Timelines form trees. A history is the
 * path from a root to the end of one timeline: one linear sequence of log entries.
 */

import { type Point, parseName, type Range, type TimelineName } from "./names.js";
import type { StoredObject } from "./object-store.js";

export interface PointObject extends Point, StoredObject {}
export interface Segment extends Range, StoredObject {}

/** The objects of one timeline, each list in ascending order. */
export interface Timeline extends TimelineName {
  readonly heads: PointObject[];
  readonly snapshots: PointObject[];
  readonly segments: Segment[];
}

export interface History {
  /** The id of its last timeline. */
  readonly id: string;
  /** Oldest first. A pruned ancestor is absent. */
  readonly timelines: readonly Timeline[];
  readonly snapshots: readonly PointObject[];
  /** Ordered by their first index. They overlap where an upload was retried. */
  readonly segments: readonly Segment[];
  /** The last entry that is known to have been archived. */
  readonly end: Point;
}

export interface Catalog {
  readonly timelines: readonly Timeline[];
  /** The histories that no other one contains. The current one is first, then the newest. */
  readonly histories: readonly History[];
  /** Subdirectories that hold backups of their own, as those of regions do. */
  readonly nested: readonly string[];
}

const byPosition = (a: Point, b: Point): number => a.index - b.index || a.timeMs - b.timeMs;

export function buildCatalog(objects: readonly StoredObject[]): Catalog {
  const byId = new Map<string, Timeline>();
  const nested = new Set<string>();
  for (const { name, sizeBytes } of objects) {
    const parsed = parseName(name);
    if (parsed === undefined) {
      const slash = name.indexOf("/");
      if (parseName(name.slice(slash + 1)) !== undefined) nested.add(name.slice(0, slash));
      continue;
    }
    const { id } = parsed.timeline;
    const timeline = byId.get(id) ?? { ...parsed.timeline, heads: [], snapshots: [], segments: [] };
    byId.set(id, timeline);
    const { index, term, timeMs } = parsed;
    if (parsed.kind === "log") {
      const { first, commands } = parsed;
      timeline.segments.push({ name, sizeBytes, index, term, timeMs, first, commands });
    } else {
      const points = parsed.kind === "head" ? timeline.heads : timeline.snapshots;
      points.push({ name, sizeBytes, index, term, timeMs });
    }
  }
  for (const { heads, snapshots, segments } of byId.values()) {
    heads.sort(byPosition);
    snapshots.sort(byPosition);
    segments.sort((a, b) => a.first - b.first || a.index - b.index);
  }
  const timelines = [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  return { timelines, histories: distinctHistories(timelines), nested: [...nested].sort() };
}

function endOf({ heads, snapshots, segments }: Timeline): Point {
  let end = (heads.at(-1) ?? snapshots.at(-1) ?? segments[0]) as Point;
  for (const list of [snapshots, segments])
    for (const point of list) if (byPosition(point, end) > 0) end = point;
  return end;
}

/** @param all - the timelines of the catalog, by id */
export function historyOf(last: Timeline, all: ReadonlyMap<string, Timeline>): History {
  const timelines = [last];
  for (;;) {
    const parent = all.get(timelines[0]?.parent ?? "");
    if (parent === undefined || timelines.includes(parent)) break;
    timelines.unshift(parent);
  }
  const inherited = <T extends Point>(of: (timeline: Timeline) => readonly T[]): T[] =>
    timelines.flatMap((timeline, at) => {
      const fork = timelines[at + 1]?.start ?? Number.POSITIVE_INFINITY;
      return of(timeline).filter(({ index }) => index <= fork);
    });
  return {
    id: last.id,
    timelines,
    snapshots: inherited(({ snapshots }) => snapshots),
    segments: inherited(({ segments }) => segments),
    end: endOf(last),
  };
}

/** Histories with the same root come from one replicated log, so their terms are comparable. */
function rootOf({ timelines }: History): string {
  const { id, parent } = timelines[0] as Timeline;
  return parent ?? id;
}

/**
 * Whether a history of the same tree has the entry at this position. By the log matching property
 * it then has all earlier entries too. A position that retention has removed counts as contained.
 */
function contains({ segments, snapshots, end }: History, { index, term }: Point): boolean {
  if (index > end.index) return false;
  const found =
    segments.find((one) => one.first <= index && index <= one.index) ??
    [...snapshots, end].find((one) => one.index === index);
  return found === undefined || found.term === term;
}

/**
 * BK-2: within a tree the highest term wins, as it does in replication, whatever the clocks say.
 * Between trees the one that was written last wins, unless it has no data: a node that restarts on
 * an empty disk must not hide the backup of what it has lost.
 */
function distinctHistories(timelines: readonly Timeline[]): History[] {
  const byId = new Map(timelines.map((timeline) => [timeline.id, timeline]));
  const ends = timelines.map((timeline) => ({ timeline, end: endOf(timeline) })).reverse();
  ends.sort((a, b) => b.end.term - a.end.term || byPosition(b.end, a.end));
  const trees = new Map<string, History[]>();
  for (const { timeline, end } of ends) {
    let root = timeline;
    for (let steps = 0; byId.has(root.parent ?? "") && steps < byId.size; steps += 1)
      root = byId.get(root.parent as string) as Timeline;
    const key = root.parent ?? root.id;
    const tree = trees.get(key) ?? [];
    trees.set(key, tree);
    if (!tree.some((history) => contains(history, end))) tree.push(historyOf(timeline, byId));
  }
  const lastWritten = ([winner]: readonly History[]) =>
    winner === undefined || isUnused(winner) ? 0 : winner.end.timeMs;
  return [...trees.values()].sort((a, b) => lastWritten(b) - lastWritten(a)).flat();
}

/** Whether the history is that of a new database to which nothing has been written. */
export function isUnused({ snapshots, segments }: History): boolean {
  return snapshots[0]?.index === 0 && segments.every(({ commands }) => commands === 0);
}

/** The winning history of each tree, newest first. Unused ones count only if there is no other. */
export function survivingHistories({ histories }: Catalog): History[] {
  return histories.filter(
    (one, at) => at === 0 || (rootOf(one) !== rootOf(histories[at - 1]!) && !isUnused(one)),
  );
}

/** The segments that hold the entries after `after` up to `upTo`, or the first range without one. */
export function segmentsBetween(
  { segments }: History,
  after: number,
  upTo: number,
): { readonly segments: Segment[] } | { readonly gap: readonly [number, number] } {
  const needed: Segment[] = [];
  let reached = after;
  for (const segment of segments) {
    if (reached >= upTo) break;
    if (segment.index <= reached) continue;
    if (segment.first > reached + 1) return { gap: [reached + 1, segment.first - 1] };
    needed.push(segment);
    reached = segment.index;
  }
  return reached >= upTo ? { segments: needed } : { gap: [reached + 1, upTo] };
}

/** Whether a timeline's history has this snapshot, and every entry from it up to `end`. */
export function isRestorable(
  { timelines }: Catalog,
  { id }: TimelineName,
  snapshot: Point,
  end: Point,
): boolean {
  const byId = new Map(timelines.map((timeline) => [timeline.id, timeline]));
  const own = byId.get(id);
  if (own === undefined) return false;
  const history = historyOf(own, byId);
  const hasSnapshot = history.snapshots.some(({ index }) => index === snapshot.index);
  return hasSnapshot && "segments" in segmentsBetween(history, snapshot.index, end.index);
}
