import { compareHistories, type History, historyUpTo, type Relation } from "./history.ts";
import { HISTORY_RULES } from "./rules.ts";

/** What a node tells its peers about its log. */
export interface HistoryReport {
  /** The whole log, including uncommitted entries. */
  readonly history: History;
  readonly commit: number;
  readonly term: number;
  /** Whether the node is writing the newest timeline of `history`. */
  readonly leads: boolean;
  /** No later entry is a client's write. Null until a conflict makes it worth a scan of the log. */
  readonly lastWrite: number | null;
  /** The recovered history that has fenced the node, which it passes on to the other old members. */
  readonly fence?: History | undefined;
}

export function committedOf({ history, commit }: HistoryReport): History {
  return historyUpTo(history, commit);
}

/**
 * Decides whether two nodes may exchange messages. Either report may be outdated.
 * @param salvages - whether the mode keeps the writes that a failover discards, as a pair does
 * @returns how the histories diverge; null if replication can reconcile them
 */
export function findConflict(
  own: HistoryReport,
  peer: HistoryReport,
  salvages: boolean,
): Relation | null {
  if (HISTORY_RULES.reusesPosition(extentOf(own), extentOf(peer))) {
    return compareHistories(extentOf(own), extentOf(peer));
  }
  const leader = [own, peer].find(
    ({ leads, term }) => leads && term >= own.term && term >= peer.term,
  );
  const follower = leader === own ? peer : own;
  const relation =
    leader === undefined
      ? HISTORY_RULES.committedDifference(committedOf(own), committedOf(peer))
      : HISTORY_RULES.missingAtLeader(committedOf(follower), leader.history);
  if (relation?.kind !== "forked" || !salvages) return relation;
  const isFailover = (leader === undefined ? [own, peer] : [leader]).some((winner) => {
    const loser = winner === own ? peer : own;
    return HISTORY_RULES.isFailoverFork(winner.history, loser.history, relation.common);
  });
  return isFailover ? null : relation;
}

/** The entries that a node has, and those that it may still write as leader. */
function extentOf({ history, leads }: HistoryReport): History {
  return leads ? { ...history, last: Number.MAX_SAFE_INTEGER } : history;
}

/**
 * HI-10: whether this node of a pair gives up its side of a fork, which it does only if that side
 * holds no write. At most one of the two nodes does.
 */
export function yieldsFork(own: HistoryReport, peer: HistoryReport, fork: Relation): boolean {
  if (fork.kind !== "forked" || own.lastWrite === null || peer.lastWrite === null) return false;
  if (own.lastWrite > fork.common) return false;
  if (HISTORY_RULES.reusesPosition(extentOf(own), extentOf(peer))) return false;
  return peer.lastWrite > fork.common || lastTermOf(own) < lastTermOf(peer);
}

function lastTermOf({ history }: HistoryReport): number {
  return history.timelines.at(-1)?.term ?? 0;
}
