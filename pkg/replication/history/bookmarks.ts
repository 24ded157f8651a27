import { beginsHistory, type Position } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Bookmark } from "../replicator.ts";
import { TIMELINES_MAX, type Timeline, type TimelineCause } from "./history.ts";

/** What a node's client needs to issue and check bookmarks without a call to the node. */
export interface BookmarkTimelines {
  /** The timelines of this node's log. */
  readonly own: readonly Timeline[];
  /** The timelines of the leader's log, in which a forwarded write may be the only copy so far. */
  readonly leader: readonly Timeline[];
  /** False until every member can parse a bookmark that names its timeline. */
  readonly isActive: boolean;
}

export const NO_TIMELINES: BookmarkTimelines = { own: [], leader: [], isActive: false };

const LOSSY_CAUSES: readonly TimelineCause[] = ["failover", "forced", "restore"];

function covering(timelines: readonly Timeline[], index: number): Timeline | undefined {
  return timelines.findLast(({ first }) => first <= index);
}

/** The id for the bookmark of a position. A change in the change stream may have the term 0. */
export function timelineOf(
  known: BookmarkTimelines,
  { index, term }: Position,
): string | undefined {
  if (!known.isActive) return undefined;
  const own = covering(known.own, index);
  const timeline = term === 0 || own?.term === term ? own : covering(known.leader, index);
  return term === 0 || timeline?.term === term ? (timeline?.id ?? undefined) : undefined;
}

/**
 * HI-11: checks that the entry of a bookmark is, or may yet become, part of this node's history.
 * @throws ReplicationError `INVALID`
 */
export function checkTimeline(known: BookmarkTimelines, bookmark: Bookmark, applied: number): void {
  for (const other of bookmark.others ?? []) checkTimeline(known, other, applied);
  const { index, term, timeline } = bookmark;
  if (timeline === undefined) {
    if (isLost(known.own, bookmark, applied)) throw otherHistoryError(index);
    return;
  }
  const isIn = (timelines: readonly Timeline[]): boolean => {
    const found = covering(timelines, index);
    // A full table has dropped its oldest timelines, whose bookmarks stay valid.
    return found === undefined ? timelines.length === TIMELINES_MAX : found.id === timeline;
  };
  if (isIn(known.own)) return;
  const mayBeNewer = term === 0 || term > (known.leader.at(-1)?.term ?? 0);
  if (index > applied && (mayBeNewer || isIn(known.leader))) return;
  throw otherHistoryError(index);
}

/** A receipt names no timeline, but its term shows whether a later writer has reused its index. */
function isLost(own: readonly Timeline[], { index, term }: Position, applied: number): boolean {
  const last = Math.min(index, applied);
  const replaces = (later: Timeline): boolean =>
    later.term > term &&
    later.first <= last &&
    // `recover` writes its entry without a cause.
    (LOSSY_CAUSES.includes(later.cause) || beginsHistory(later, { index, term }));
  return term > 0 && own.some(replaces);
}

function otherHistoryError(index: number): ReplicationError {
  return new ReplicationError(
    "INVALID",
    `after: the bookmark refers to entry ${index} of another history: it is from another region or cluster, from before this store was restored, or was lost in a failover`,
    {
      field: "after",
      hint: "read without the bookmark, and continue with the one in that response",
    },
  );
}
