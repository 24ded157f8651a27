import {
  compareHistories,
  HISTORY_RULES,
  isDivergent,
  type History as LogHistory,
  type Timeline as LogTimeline,
  type Relation,
} from "../../replication/history/index.ts";
import type { Identity, Tenure } from "../identity.ts";
import { BACKUP_LIMITS } from "../limits.ts";

export const lastTermOf = ({ timelines }: LogHistory): number => timelines.at(-1)?.term ?? 0;

export function timelinesAfter({ timelines }: LogHistory, index: number): LogTimeline[] {
  return timelines.filter(({ first }) => first > index);
}

/** The identity checks of a backup, one function each, which mutation tests replace. */
export const BACKUP_RULES = {
  /** BK-8: whether a writer with this relation to the current history has all of it. */
  continuesOwner({ kind }: Relation): boolean {
    return kind === "equal" || kind === "descendant";
  },

  /** BK-8: whether a later promotion in `own` accepted the loss of the end of `archived`. */
  isFailover(own: LogHistory, archived: LogHistory, { kind, common }: Relation): boolean {
    if (kind !== "forked" || !HISTORY_RULES.isFailoverFork(own, archived, common)) return false;
    // A failover long after a rollback does not excuse the rollback.
    const isPromotion = timelinesAfter(own, common).some(
      ({ cause }, at) =>
        cause === "forced" || (at === 0 && (cause === "failover" || cause === "unknown")),
    );
    return isPromotion && lastTermOf(own) > lastTermOf(archived);
  },

  /** BK-9: a restore replaces the current history only once. */
  isNewRestore(ids: readonly string[], { restores }: Tenure): boolean {
    return !ids.some((id) => restores.includes(id));
  },

  /** BK-10: a running owner takes the backup back, unless a command or another owner took it. */
  mayReclaim(own: Tenure, other: Tenure): boolean {
    return other.settled <= own.settled;
  },

  /** BK-2: whether the entries of one archived history are all part of another. */
  isContained(part: LogHistory, whole: LogHistory): boolean {
    const { kind } = compareHistories(part, whole);
    return kind === "equal" || kind === "ancestor";
  },

  /** BK-11: whether two archived histories differ, and no promotion chose between them. */
  isUnresolvedFork(current: LogHistory, other: LogHistory): boolean {
    const relation = compareHistories(current, other);
    return isDivergent(relation) && !BACKUP_RULES.isFailover(current, other, relation);
  },

  /** BK-5: a writer's retention does not shorten that of a history which it has superseded. */
  retentionOfSuperseded(ownMs: number, writer: Identity | undefined): number {
    return Math.max(ownMs, writer?.retentionMs ?? BACKUP_LIMITS.unknownRetentionMs);
  },
};
