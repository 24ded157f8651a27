import type { History, RecoveryPlan, Repository } from "../../../../pkg/backup/index.ts";
import {
  lastBackdatedTransaction,
  lastTransactionUpTo,
  stampOf,
  type TransactionStamp,
} from "../../../../pkg/backup/recovery/timestamps.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import type { Entry } from "../../../../pkg/replication/ports/index.ts";
import { timeText } from "../../output.ts";

interface Restored {
  readonly history: History;
  readonly plan: RecoveryPlan;
  readonly repository: Repository;
  readonly atMs: number | undefined;
  /** The last replayed command that took effect. */
  readonly lastApplied: Entry | undefined;
  /** Without such a command, the log is searched backwards from this index. */
  readonly lastIndex: number;
}

const SKEW_TOLERANCE_MS = 10_000;

const stampText = ({ position, timeMs }: TransactionStamp): string =>
  `transaction ${position} at ${timeText(timeMs)}`;

/** The rows of a restore's output that say how far it reaches. */
export async function describeExtent(restored: Restored): Promise<Record<string, string>> {
  const { history, plan, repository, atMs, lastApplied } = restored;
  const { snapshot, position } = plan;
  const last = lastApplied
    ? stampOf(lastApplied)
    : await lastTransactionUpTo(history, restored.lastIndex, repository);
  const inSnapshot =
    snapshot.index === 0
      ? "no transaction"
      : `a transaction before the snapshot of ${timeText(snapshot.timeMs)}`;
  const rows = { last: last === undefined ? inSnapshot : stampText(last) };
  if (atMs === undefined)
    return {
      ...(position === history.end.index && { time: timeText(history.end.timeMs) }),
      ...rows,
    };
  const omitted = await lastBackdatedTransaction(history, position, atMs, repository);
  const next =
    position < history.end.index && (await lastTransactionUpTo(history, position + 1, repository));
  const isFuture = next && next.timeMs > history.end.timeMs + SKEW_TOLERANCE_MS;
  if (omitted === undefined && !isFuture) return { time: timeText(atMs), ...rows };
  const cause = `a clock was wrong: the restore stops before ${next ? stampText(next) : position + 1}`;
  const effect = omitted ? `and so omits ${stampText(omitted)}` : "which is after the backup's end";
  const remedy = sh`--timeline ${history.id} --position ${omitted?.position ?? position + 1}`;
  return {
    time: timeText((last ?? snapshot).timeMs),
    ...rows,
    warning: `${cause}, ${effect}; include it with ${remedy}`,
  };
}
