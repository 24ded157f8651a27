import type { LogIndex } from "../../base/index.ts";
import { decodeLevel, type Entry, type LogStore } from "../ports/index.ts";
import { type History, historyUpTo, TIMELINES_MAX, type Timeline } from "./history.ts";

export type LogShape = Pick<LogStore, "base" | "last" | "outline">;

/** The tables of timelines that a node stores. */
export interface KnownHistories {
  /** This node's history when it last began to write or learned another. */
  readonly own: History;
  /** The history of the leader whose entries and snapshots this node accepts. */
  readonly followed: History | null;
}

/**
 * HI-3: derives the history of a log from its terms. Nothing needs to be recorded when the log is
 * truncated, compacted or replaced by a snapshot, or when an earlier release extends it.
 */
export function historyOfLog(log: LogShape, { own, followed }: KnownHistories): History {
  const { base } = log;
  const last = log.last.index;
  const runs = [...log.outline().terms];
  if (base.index > 0) runs.unshift({ first: base.index, term: base.term });
  const unknown: Timeline[] = [];
  let known: History = { ...historyUpTo(own, last), timelines: [] };
  let end: number = last;
  for (const { first, term } of runs.reverse()) {
    if (first > end) continue;
    const table = [followed, own].find(
      (history) => history?.timelines.findLast((one) => one.first <= end)?.term === term,
    );
    if (table) {
      known = historyUpTo({ ...table, last: end }, end);
      break;
    }
    if (unknown[0]?.term === term) unknown.shift();
    unknown.unshift({ first, term, id: null, writer: null, cause: "unknown" });
    end = first - 1;
  }
  const timelines = [...known.timelines, ...unknown].slice(-TIMELINES_MAX);
  return { origin: known.origin, timelines, last };
}

const SCAN_ENTRIES = 1_024;
const SCAN_BYTES = 1024 * 1024;

/** Returns an index after which the log holds no client's write. */
export function lastWriteOf(log: Pick<LogStore, "base" | "last" | "read">): number {
  for (let end: number = log.last.index; end > log.base.index; end -= SCAN_ENTRIES) {
    let found: Entry | undefined;
    for (let next = Math.max(log.base.index, end - SCAN_ENTRIES) + 1; next <= end;) {
      const entries = log.read(next as LogIndex, end as LogIndex, SCAN_BYTES);
      found = entries.findLast(isWrite) ?? found;
      next += entries.length;
    }
    if (found !== undefined) return found.index;
  }
  return log.base.index;
}

function isWrite({ kind, payload }: Entry): boolean {
  return kind === "command" || (kind === "level" && decodeLevel(payload)?.command !== undefined);
}
