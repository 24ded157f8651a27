/**
 * The write-ahead log: log entries and hard state in append-only, checksummed segment files.
 *
 * An append is encoded by `SegmentAppend`, written to the active segment and indexed in `LogMap`.
 * It becomes durable at the next sync, which `SyncQueue` shares among waiting callers (group
 * commit). Reads are served from `EntryTail` or, for older entries, from the segments.
 *
 * Invariants:
 * - Nothing is reported durable before the sync that covers it has returned.
 * - A failed sync is fatal. An append refused for lack of space never reappears.
 * - A suffix is truncated by appending a record, so stale entries cannot return after a crash.
 * - Each record carries the durable offset at the time of its write. Recovery uses it to tell a
 *   torn tail, which is truncated, from corruption, which is refused.
 */

export { cutLog, firstIndexOf, type LogInfo, verifyLog } from "./inspect.ts";
export { openSegmentedLog } from "./open-log.ts";
export { type LogView, readLog } from "./read-log.ts";
export { SegmentedLog } from "./segmented-log.ts";
