/** Finds the writes that only a superseded history of the backup has. Pure. */

import { sh } from "../base/shell.ts";
import {
  compareHistories,
  type History as LogHistory,
  writesBeyond,
} from "../replication/history/index.ts";
import type { Catalog, History } from "./catalog.ts";
import { dismissalName, handoverName } from "./names.ts";
import { lastTermOf, timelinesAfter } from "./ownership/rules.ts";

/** A range of entries with writes that the current history lacks. */
export interface LeftBehind {
  /** The id with which `restore --timeline` restores them. */
  readonly timeline: string;
  readonly first: number;
  readonly last: number;
}

/** BK-28: the writes of superseded histories that no operator has rolled back or dismissed. */
export function writesLeftBehind(catalog: Catalog): LeftBehind[] {
  const [current, ...superseded] = catalog.histories;
  // Without identities, a rollback cannot be distinguished from a failover.
  const written = current?.timelines.at(-1)?.identity?.history;
  if (current === undefined || written === undefined) return [];
  // A new leader has entries that it has yet to upload.
  const kept = { ...written, last: Math.max(written.last, current.end.index) };
  return superseded.flatMap((history) => {
    const lastWrite = lastWriteOf(history);
    const range = history.identity && writesBeyond(kept, history.log, lastWrite.index);
    if (range === undefined || isContinued(history, superseded)) return [];
    const wasTakenOver = catalog.handovers.includes(handoverName(history.id, "requested"));
    if (!wasTakenOver && lastWrite.timeMs <= rolledBackAtMs(history, kept, range.first)) return [];
    const found = { timeline: history.id, ...range };
    return catalog.dismissals.includes(dismissalName(found)) ? [] : [found];
  });
}

/** Any entry that only a snapshot covers may be a write. */
function lastWriteOf({ segments, snapshots, end }: History): History["end"] {
  return segments.findLast(({ commands }) => commands > 0) ?? snapshots[0] ?? { ...end, index: 0 };
}

/** Whether another of the histories has all its entries, as after a gap or a change of the key. */
function isContinued({ id, log }: History, histories: readonly History[]): boolean {
  return histories.some((other) => {
    const { kind } = compareHistories(log, other.log);
    return other.identity && (kind === "ancestor" || (kind === "equal" && other.id > id));
  });
}

/** The time of the restore that superseded a history, which is its term; 0 for any other cause. */
function rolledBackAtMs({ log }: History, kept: LogHistory, firstLost: number): number {
  // In Raft, the entry of `recover` precedes the first leader, and has no cause.
  const next = timelinesAfter(kept, firstLost - 1).find(
    ({ term, cause }) => cause !== "unknown" && term > lastTermOf(log),
  );
  return next?.cause === "restore" ? next.term : 0;
}

export function leftBehindText({ timeline, first, last }: LeftBehind): string {
  return `the superseded timeline ${timeline} has writes in the entries ${first} to ${last}, which are not in the current history; to read them, run ${sh`nornicctl restore --timeline ${timeline}`} into another directory, and to end this warning, ${sh`nornicctl backup dismiss --timeline ${timeline}`}`;
}
