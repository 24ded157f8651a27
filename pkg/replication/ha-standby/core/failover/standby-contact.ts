import type { NodeId } from "../../../../base/index.ts";
import type { StandbyProgress } from "../state.ts";
import type { Turn } from "../turn.ts";

interface Contact {
  readonly peer: StandbyProgress;
  readonly silent: number;
  /**
   * Timer ticks since the standby last replicated from this primary. This includes time in which
   * the standby responded but its log was not known to match the primary's, or its sync was overdue.
   */
  readonly missing: number;
}

function contactOf(turn: Turn, id: NodeId): Contact | undefined {
  const { now, lead } = turn.s;
  const peer = lead?.peers.get(id);
  return peer && { peer, silent: now - peer.lastContactAt, missing: now - lastReplicatedAt(peer) };
}

export const lastReplicatedAt = ({
  aligned,
  lastContactAt,
  evenAt,
  overdueSince,
}: StandbyProgress): number =>
  aligned ? (overdueSince ?? lastContactAt) : Math.min(lastContactAt, evenAt);

/** HA-11: whether the standby may be removed from the in-sync set. */
export function mayDrop(turn: Turn, id: NodeId): boolean {
  const { s, options } = turn;
  const contact = contactOf(turn, id);
  if (contact === undefined) return true;
  const { ticks, syncMode, arbiter, policy, limits } = options;
  const { peer, silent, missing } = contact;
  // HA-48: if all nodes stop, no write needs the removal, and either disk can restart the pair.
  const allStop = s.phase === "stopping" && !othersRemain(turn, id);
  const lost =
    turn.rules.isLostAtOnce(peer.stopping && !allStop) ||
    peer.overdueSince !== null ||
    missing >= ticks.lostTicks ||
    (!peer.aligned && silent >= ticks.contactTicks);
  if (syncMode === "async") {
    const lags = s.log.last - peer.progress.match > 2 * limits.inSyncLagMax;
    return (lost || lags) && (arbiter === "lease" || policy === "availability");
  }
  if (!lost) return false;
  const fallback = ticks.fallbackTicks !== null && missing >= ticks.fallbackTicks;
  if (arbiter === "peer") {
    return policy === "availability" && (syncMode === "semi_sync" || fallback);
  }
  return syncMode === "semi_sync" || fallback || othersRemain(turn, id);
}

function othersRemain(turn: Turn, id: NodeId): boolean {
  return (turn.s.lead?.inSync ?? []).some((other) => other !== id && isReplicating(turn, other));
}

/** HA-44: whether the standby is in contact, follows the log, and reports no overdue sync or stop. */
export function isReplicating(turn: Turn, id: NodeId): boolean {
  const contact = contactOf(turn, id);
  if (contact === undefined || contact.silent >= turn.options.ticks.contactTicks) return false;
  return contact.peer.aligned && contact.peer.overdueSince === null && !contact.peer.stopping;
}

/** HA-50: whether the standby has announced its stop, and the primary may not drop it. */
export function stopsInSync(turn: Turn, id: NodeId): boolean {
  return turn.s.lead?.peers.get(id)?.stopping === true && !mayDrop(turn, id);
}
