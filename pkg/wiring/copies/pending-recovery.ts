/**
 * HI-16: `recover --lost` changes only its own node. Until that node starts, the other members know
 * nothing of the recovery, and follow any leader that they reach. Pure.
 */

import type { HistoryFile } from "../../replication/history/history-file.ts";
import { type History, writesBeyond } from "../../replication/history/index.ts";
import type { Copy } from "./copy.ts";
import type { PeerCopies } from "./peer-copies.ts";
import { beforePendingRecovery, reconcile } from "./reconcile.ts";

export interface PendingRecovery {
  readonly lost: readonly string[];
  /** The node's log before the recovery. */
  readonly kept: Copy;
  /** The logs of the survivors whose writes the operator has given up with `--keep`. */
  readonly abandoned: readonly History[];
}

/** A reason why a recovery must not take effect. */
export interface Obstacle {
  /**
   * - `active`: `member` is declared lost and responds, or it leads.
   * - `writes`: `member` is a survivor with writes that the recovery lacks.
   * - `unknown`: `member` is a survivor that does not report its log.
   */
  readonly kind: "active" | "writes" | "unknown";
  readonly member: string;
  readonly cause: string;
}

/** The recoveries at the end of a node's log, unless the node has run since. */
export function pendingRecoveryOf(
  log: Copy,
  { followed, abandoned = [] }: Pick<HistoryFile, "followed" | "abandoned">,
): PendingRecovery | undefined {
  const history = beforePendingRecovery(log.history);
  const pending = log.history.timelines.slice(history.timelines.length);
  // A follower's log may end in the recovery of its leader.
  if (pending.length === 0 || followed !== null) return undefined;
  return {
    lost: [...new Set(pending.flatMap(({ lost = [] }) => lost))],
    kept: { ...log, history, lastWrite: Math.min(log.lastWrite, history.last) },
    abandoned,
  };
}

export const hasResponded = ({ state }: PeerCopies): boolean =>
  state !== "silent" && state !== "empty";

export const followsText = ({ id, leaderId }: PeerCopies): string =>
  `${id} still follows ${leaderId}`;

export function findObstacles(recovery: PendingRecovery, peers: readonly PeerCopies[]): Obstacle[] {
  const { lost, kept, abandoned } = recovery;
  const survivors = peers.filter(({ id }) => !lost.includes(id));
  const logs = reconcile([kept, ...survivors.flatMap(({ copies }) => copies)]);
  const isDiscarded = ({ history, lastWrite }: Copy): boolean =>
    [kept.history, ...abandoned].every((other) => writesBeyond(other, history, lastWrite));
  return peers.flatMap((peer): Obstacle[] => {
    const { id: member, state, leaderId = null, unknown } = peer;
    const reason = unknown[0] === undefined ? "" : `: ${unknown[0].reason}`;
    if (lost.includes(member) && hasResponded(peer))
      return [
        { kind: "active", member, cause: `${member} was declared lost, and responds${reason}` },
      ];
    if (state === "leader") return [{ kind: "active", member, cause: `${member} leads` }];
    if (leaderId !== null && leaderId !== kept.holder)
      return [{ kind: "active", member: leaderId, cause: followsText(peer) }];
    if (lost.includes(member)) return [];
    if (unknown.length > 0)
      return [{ kind: "unknown", member, cause: `${member} may have later writes${reason}` }];
    const log = logs.findLast((copy) => copy.holder === member && isDiscarded(copy));
    if (log === undefined) return [];
    const cause = `${member} has writes up to entry ${log.lastWrite} that this node lacks`;
    return [{ kind: "writes", member, cause }];
  });
}

export const causesOf = (obstacles: readonly Obstacle[]): string =>
  obstacles.map(({ cause }) => cause).join("; ");
