import type { History as LogHistory, Relation } from "../../replication/history/index.ts";
import type { SourceStatus } from "../archive/source.ts";
import type { Catalog, History } from "../catalog.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import type { Contest } from "../names.ts";
import { BACKUP_RULES } from "./rules.ts";

/** A writer that was last seen before this time had stopped when the history ended. */
const runningSinceMs = ({ end }: History): number => end.timeMs - 2 * BACKUP_LIMITS.idleHeadMs;

export function isOpenContest({ replacedAtMs, timeMs }: Contest, current: History): boolean {
  const isUndecided = replacedAtMs === current.identity?.tenure.replacedAtMs;
  return isUndecided && timeMs >= runningSinceMs(current);
}

/**
 * BK-11: whether a copy of the database was running when the current history ended, and nothing
 * shows which of the two is the original.
 */
export function isContested({ histories, contests }: Catalog): boolean {
  const [current, ...others] = histories;
  if (current === undefined) return false;
  const isCompeting = ({ identity, end, log }: History): boolean =>
    identity !== undefined &&
    isOpenContest({ replacedAtMs: identity.tenure.replacedAtMs, timeMs: end.timeMs }, current) &&
    BACKUP_RULES.isUnresolvedFork(current.log, log);
  const used = others.filter(({ segments }) => segments.some(({ commands }) => commands > 0));
  return contests.some((one) => isOpenContest(one, current)) || used.some(isCompeting);
}

/** Whether a refused node and the owner started from one state, and have run at the same time. */
export function isSibling(
  { log, end }: History,
  own: LogHistory,
  { kind, common }: Relation,
  { startedAtMs, appliedIndex }: SourceStatus,
): boolean {
  const [mine, theirs] = [own, log].map(({ timelines }) =>
    timelines.find(({ first }) => first === common + 1),
  );
  if (kind === "foreign" || mine === undefined || theirs === undefined) return false;
  // A leader that has committed nothing, or that a promotion has replaced, is merely deposed.
  if (mine.cause !== "start" && appliedIndex <= common) return false;
  return end.timeMs > startedAtMs && !BACKUP_RULES.isFailover(log, own, { kind, common });
}
