/**
 * The structure of a backup, derived from its object names and identities. Timelines form trees. A
 * history is the path from a root to the end of one timeline: one linear sequence of log entries.
 */

import { isTermOfNewHistory } from "../base/index.ts";
import {
  EMPTY_HISTORY,
  historyUpTo,
  type History as LogHistory,
} from "../replication/history/index.ts";
import type { Identity } from "./identity.ts";
import {
  type Contest,
  type Point,
  parseContestName,
  parseDismissalName,
  parseHandoverName,
  parseIdentityName,
  parseName,
  parseReplacementName,
  type Range,
  type TimelineName,
} from "./names.ts";
import type { StoredObject } from "./object-store.ts";
import { BACKUP_RULES } from "./ownership/rules.ts";

export interface PointObject extends Point, StoredObject {}
export interface Segment extends Range, StoredObject {}

/** The objects of one timeline, each list in ascending order. */
export interface Timeline extends TimelineName {
  readonly heads: PointObject[];
  readonly snapshots: PointObject[];
  readonly segments: Segment[];
  /** Undefined if an earlier release wrote the timeline. */
  readonly identity: Identity | undefined;
}

export interface History {
  /** The id of its last timeline. */
  readonly id: string;
  /** Oldest first. A pruned ancestor is absent. */
  readonly timelines: readonly Timeline[];
  readonly snapshots: readonly PointObject[];
  /** Ordered by their first index. They overlap where an upload was retried, and during a merge. */
  readonly segments: readonly Segment[];
  /** The last entry that is known to have been archived. */
  readonly end: Point;
  /** That of its last timeline that has one. */
  readonly identity: Identity | undefined;
  /** The identity of the entries up to `end`. */
  readonly log: LogHistory;
}

export interface Catalog {
  readonly timelines: readonly Timeline[];
  /** The histories that no other one contains. The current one is first, then the newest. */
  readonly histories: readonly History[];
  /** Subdirectories that hold backups of their own, as those of regions do. */
  readonly nested: readonly string[];
  /** The names of all identity objects by timeline, including corrupt and orphaned ones. */
  readonly identityNames: ReadonlyMap<string, string>;
  /** The readable identities by timeline, including those of reservations. */
  readonly identities: ReadonlyMap<string, Identity>;
  readonly contests: readonly Contest[];
  /** The ids that `backup replace` has named. */
  readonly replacements: readonly string[];
  /** The names of the handover records. */
  readonly handovers: readonly string[];
  /** The names of the records of `backup dismiss`. */
  readonly dismissals: readonly string[];
}

const byPosition = (a: Point, b: Point): number => a.index - b.index || a.timeMs - b.timeMs;

export function buildCatalog(
  objects: readonly StoredObject[],
  identities: ReadonlyMap<string, Identity> = new Map(),
): Catalog {
  const others: string[] = [];
  const byId = new Map<string, Timeline>();
  const nested = new Set<string>();
  for (const { name, sizeBytes } of objects) {
    const parsed = parseName(name);
    if (parsed === undefined) {
      others.push(name);
      const slash = name.indexOf("/");
      if (parseName(name.slice(slash + 1)) !== undefined) nested.add(name.slice(0, slash));
      continue;
    }
    const { id } = parsed.timeline;
    const timeline = byId.get(id) ?? {
      ...parsed.timeline,
      heads: [],
      snapshots: [],
      segments: [],
      identity: identities.get(id),
    };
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
  const identityNames = new Map<string, string>();
  for (const name of others) {
    const id = parseIdentityName(name);
    if (id !== undefined) identityNames.set(id, name);
  }
  return {
    timelines,
    histories: distinctHistories(timelines),
    nested: [...nested].sort(),
    identityNames,
    identities,
    contests: others.flatMap((name) => parseContestName(name) ?? []),
    replacements: others.flatMap((name) => parseReplacementName(name) ?? []),
    handovers: others.filter((name) => parseHandoverName(name) !== undefined),
    dismissals: others.filter((name) => parseDismissalName(name) !== undefined),
  };
}

/** The highest id, even of a timeline that is still uploading its snapshot; empty if there is none. */
export function newestTimelineId({ timelines, identityNames }: Catalog): string {
  return [...timelines.map(({ id }) => id), ...identityNames.keys()].sort().at(-1) ?? "";
}

function endOf({ heads, snapshots, segments }: Timeline): Point {
  let end = (heads.at(-1) ?? snapshots.at(-1) ?? segments[0]) as Point;
  for (const list of [snapshots, segments])
    for (const point of list) if (byPosition(point, end) > 0) end = point;
  return end;
}

/** A timeline and its ancestors, oldest first. */
function pathTo(last: Timeline, all: ReadonlyMap<string, Timeline>): Timeline[] {
  const path = new Set([last]);
  for (const { parent = "" } of path) {
    const found = all.get(parent);
    if (found !== undefined) path.add(found);
  }
  return [...path].reverse();
}

type Lineage = Pick<History, "id" | "end" | "identity" | "log">;

/** Derives a timeline's log history from its identity, or without one from its entries' terms. */
function lineageOf(timeline: Timeline, parent: Lineage | undefined): Lineage {
  const { id, identity, start, snapshots, segments } = timeline;
  const end = endOf(timeline);
  const last = end.index;
  if (identity !== undefined)
    return { id, end, identity, log: historyUpTo({ ...identity.history, last }, last) };
  const inherited = historyUpTo(parent?.log ?? EMPTY_HISTORY, start);
  const timelines = [...inherited.timelines];
  const points = [...snapshots, end].map(({ index, term }) => ({ first: index, term }));
  for (const { first, term } of [...segments, ...points].sort((a, b) => a.first - b.first)) {
    const before = timelines.at(-1);
    if (first <= inherited.last || (before?.id === null && before.term === term)) continue;
    timelines.push({ first, term, id: null, writer: null, cause: "unknown" });
  }
  return { id, end, identity: parent?.identity, log: { ...inherited, timelines, last } };
}

/** @param all - the timelines of the catalog, by id */
export function historyOf(last: Timeline, all: ReadonlyMap<string, Timeline>): History {
  const timelines = pathTo(last, all);
  let lineage: Lineage | undefined;
  for (const timeline of timelines) lineage = lineageOf(timeline, lineage);
  const forkOf = (at: number): number => timelines[at + 1]?.start ?? Number.POSITIVE_INFINITY;
  return {
    ...(lineage as Lineage),
    timelines,
    snapshots: timelines.flatMap((one, at) =>
      one.snapshots.filter(({ index }) => index <= forkOf(at)),
    ),
    segments: timelines.flatMap(({ segments }, at) => segmentsUpTo(segments, forkOf(at))),
  };
}

/**
 * Returns the segments up to the fork. One that crosses the fork, as a deposed leader's merge can,
 * is cut there.
 */
function segmentsUpTo(all: readonly Segment[], fork: number): Segment[] {
  const segments = all.filter(({ index }) => index <= fork);
  const cut = (segment: Segment): Segment => {
    const isRedundant = "segments" in segmentsBetween({ segments }, segment.first - 1, fork);
    return { ...segment, index: fork, commands: isRedundant ? 0 : segment.commands };
  };
  return all.filter(({ first }) => first <= fork).map((one) => (one.index > fork ? cut(one) : one));
}

/**
 * Returns the id of the history's first timeline, or of that timeline's pruned parent. Histories
 * with the same root come from one replicated log, so their terms are comparable.
 */
function rootOf({ timelines }: Pick<History, "timelines">): string {
  const { id, parent } = timelines[0] as Timeline;
  return parent ?? id;
}

const generationOf = ({ identity }: Lineage): number => identity?.tenure.generation ?? 0;
const byAuthority = (a: Lineage, b: Lineage): number =>
  generationOf(b) - generationOf(a) || b.end.term - a.end.term;
const byNewest = (a: Lineage, b: Lineage): number => (a.id < b.id ? 1 : -1);

/**
 * Lists the histories that no other one contains, the current one first. BK-2: the highest
 * generation wins, and in it the highest term, whatever the clocks say.
 */
function distinctHistories(timelines: readonly Timeline[]): History[] {
  const byId = new Map(timelines.map((timeline) => [timeline.id, timeline]));
  const lineages = new Map<string, Lineage>();
  for (const one of timelines) lineages.set(one.id, lineageOf(one, lineages.get(one.parent ?? "")));
  const longestFirst = [...lineages.values()].sort(
    (a, b) => byAuthority(a, b) || b.end.index - a.end.index || byNewest(a, b),
  );
  const trees = new Map<string, History[]>();
  for (const { id, log } of longestFirst) {
    const timeline = byId.get(id) as Timeline;
    const key = rootOf({ timelines: pathTo(timeline, byId) });
    const tree = trees.get(key) ?? [];
    trees.set(key, tree);
    if (!tree.some((history) => BACKUP_RULES.isContained(log, history.log)))
      tree.push(historyOf(timeline, byId));
  }
  for (const tree of trees.values()) tree.sort((a, b) => byAuthority(a, b) || byNewest(a, b));
  const winners = [...trees.values()].map(([winner]) => winner as History);
  return inOrderOfSuccession(winners).flatMap((winner) => trees.get(rootOf(winner)) ?? []);
}

/**
 * Sorts the winning histories of all trees, the backup's owner first. Those without an identity
 * are ordered as by the release that wrote them: by their last write, and unused ones last.
 */
function inOrderOfSuccession(winners: readonly History[]): History[] {
  const lastWritten = (one: History): number => (isUnused(one) ? 0 : one.end.timeMs);
  const identified = winners.filter(({ identity }) => identity !== undefined);
  identified.sort((a, b) => byAuthority(a, b) || byNewest(a, b));
  const others = winners.filter(({ identity }) => identity === undefined);
  others.sort((a, b) => lastWritten(b) - lastWritten(a));
  const all = [...identified, ...others];
  const [owner] = identified;
  const successor = owner && all.find((one) => succeedsWithoutIdentity(one, owner));
  return successor ? [successor, ...all.filter((one) => one !== successor)] : all;
}

/**
 * Whether `history`, written by a release without identities, has replaced `owner`. Such a release
 * records no change of ownership, so this is inferred from its terms, positions and times.
 */
function succeedsWithoutIdentity(history: History, owner: History): boolean {
  const { id, timelines, end, identity } = history;
  if (history === owner || timelines.at(-1)?.identity !== undefined || isUnused(history))
    return false;
  const provisionalAtMs = owner.identity?.tenure.provisionalAtMs ?? Number.POSITIVE_INFINITY;
  const root = timelines[0] as Timeline;
  if (root.id < rootOf(owner) && end.timeMs > provisionalAtMs) return true;
  if (identity !== undefined || id < owner.id) return false;
  if (isUnused(owner)) return true;
  // After a downgrade, a gap or a restore starts a new tree. An emptied node starts near 0.
  if (end.term > owner.end.term && (root.start > 0 || isTermOfNewHistory(end.term))) return true;
  return end.term === owner.end.term && root.start >= owner.end.index;
}

/** Whether the history is that of a new database to which nothing has been written. */
export function isUnused({ snapshots, segments }: History): boolean {
  return snapshots[0]?.index === 0 && segments.every(({ commands }) => commands === 0);
}

/** Like `isUnused`, but false if lost segments at the end may have held writes. */
export function isBlank(history: History): boolean {
  return isUnused(history) && history.end.index === (history.segments.at(-1)?.index ?? 0);
}

/** The winning history of each tree, newest first. Unused ones count only if there is no other. */
export function survivingHistories({ histories }: Catalog): History[] {
  return histories.filter(
    (one, at) => at === 0 || (rootOf(one) !== rootOf(histories[at - 1]!) && !isUnused(one)),
  );
}

/** The segments that hold the entries after `after` up to `upTo`, or the first range without one. */
export function segmentsBetween(
  { segments }: Pick<History, "segments">,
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

/** The first entries that a history lacks after its oldest snapshot. */
export function firstGapOf(history: History): readonly [number, number] | undefined {
  const { snapshots, end } = history;
  const log = segmentsBetween(history, snapshots[0]?.index ?? end.index, end.index);
  return "gap" in log ? log.gap : undefined;
}
