/**
 * The identity of a log's history: which database it belongs to, and which process wrote each
 * entry. Indexes and terms cannot tell that, because a node on an empty, old or copied disk reuses
 * them. See `docs/architecture/history.md`.
 */

export { type BookmarkTimelines, checkTimeline, NO_TIMELINES, timelineOf } from "./bookmarks.ts";
export { decodeHistory, encodeHistory } from "./codec.ts";
export { HistoryGate, isWriter } from "./gate.ts";
export { conflictProblem, describeConflict, historyHealth, withConflicts } from "./health.ts";
export {
  compareHistories,
  EMPTY_HISTORY,
  type History,
  historyUpTo,
  isDivergent,
  type Relation,
  type Timeline,
  type TimelineCause,
  timelineAt,
  writesBeyond,
} from "./history.ts";
export {
  endsInLeaderEntry,
  HISTORY_FILE,
  readStoredHistory,
  writeStoredHistory,
} from "./history-file.ts";
export { NodeHistory } from "./node-history.ts";
export { HISTORY_RULES } from "./rules.ts";

/** The admin action that returns the encoded history of a node's applied entries. */
export const HISTORY_ACTION = "history identity";
