import type { NodeId } from "../../../../base/index.ts";
import { leadershipOf, note, setLead } from "../../../core/turn.ts";
import { advanceCommit } from "../commit.ts";
import { sendHeartbeat } from "../heartbeats.ts";
import { requestArbiter, type Turn } from "../turn.ts";
import { coversEarlierEpochs, peersOf } from "./authority.ts";
import { stepDown } from "./roles.ts";
import { isReplicating, lastReplicatedAt, mayDrop } from "./standby-contact.ts";

/**
 * Maximum number of updates to the in-sync set whose outcome is unknown. Beyond this limit the
 * primary starts a new epoch, so that the arbiter rejects those updates if they arrive late.
 */
const UNRESOLVED_UPDATES_MAX = 16;

/**
 * HA-10, HA-11: adds and removes in-sync standbys, one update at a time. The arbiter records a
 * change before it takes effect.
 */
export function updateInSyncSet(turn: Turn): void {
  const { s } = turn;
  if (s.lead === null || s.lead.pending !== null) return;
  const { inSync, unsettled, unsureSince } = s.lead;
  if (
    unsettled.some((set) => set.some((id) => mayDrop(turn, id))) ||
    unsettled.length > UNRESOLVED_UPDATES_MAX
  ) {
    startNewEpoch(turn);
    return;
  }
  const removed = removableStandbys(turn);
  const rejoined = [...s.lead.peers.keys()].filter(
    (id) => !inSync.includes(id) && coversEarlierEpochs(turn, id) && mayAdd(turn, id),
  );
  const isUnsure = unsureSince !== null;
  if (isUnsure && s.now - unsureSince < turn.options.ticks.heartbeatTicks) return;
  // After an update with an unknown outcome, send the current set even if it has not changed.
  if (removed.length === 0 && rejoined.length === 0 && !isUnsure) return;
  const next = [...inSync.filter((id) => !removed.includes(id)), ...rejoined];
  if (turn.options.arbiter === "peer") adoptInSyncSet(turn, next);
  else {
    const named = [turn.options.id, ...next];
    const id = requestArbiter(turn, { op: "record", epoch: s.hard.term, inSync: named });
    setLead(turn, { pending: { id, sentAt: s.now, inSync: next } });
  }
}

/**
 * HA-11: in `semi_sync`, a standby that is to be removed may be the only one with a committed entry.
 * It stays until a remaining standby has that entry, or a failover could lose it.
 */
function removableStandbys(turn: Turn): readonly NodeId[] {
  const { inSync } = leadershipOf(turn);
  const lost = inSync.filter((id) => mayDrop(turn, id));
  if (lost.length === 0 || turn.options.syncMode !== "semi_sync") return lost;
  const remaining = inSync.filter((id) => !lost.includes(id));
  const hasAll = peersOf(turn, remaining).some(({ received }) => received >= turn.s.hard.commit);
  return hasAll || remaining.length === 0 ? lost : [];
}

/**
 * HA-11: starts a new epoch, so that a timed-out update cannot re-add a standby that is being
 * removed.
 */
function startNewEpoch(turn: Turn): void {
  const { s } = turn;
  stepDown(
    turn,
    "an earlier in-sync update may still reach the arbiter; a new epoch invalidates it",
  );
  s.claimAfter = s.now;
  s.quietSince = Number.NEGATIVE_INFINITY;
}

/**
 * HA-10: a standby may join the in-sync set if it is in contact and has all acknowledged writes.
 */
function mayAdd(turn: Turn, id: NodeId): boolean {
  const { s, options, rules } = turn;
  const peer = s.lead?.peers.get(id);
  if (peer === undefined || !isReplicating(turn, id)) return false;
  const { received, progress } = peer;
  if (options.syncMode === "async") {
    return s.log.last - progress.match <= options.limits.inSyncLagMax;
  }
  const held = options.syncMode === "sync" ? progress.match : received;
  return rules.mayJoin(held, s.hard.commit);
}

export function adoptInSyncSet(turn: Turn, next: readonly NodeId[]): void {
  const { inSync, peers } = leadershipOf(turn);
  const added = next.filter((id) => !inSync.includes(id));
  const dropped = inSync.filter((id) => !next.includes(id));
  setLead(turn, { inSync: next });
  if (dropped.length > 0 && next.length === 0) {
    const replicatedUntil = dropped.flatMap((id) => peers.get(id) ?? []).map(lastReplicatedAt);
    setLead(turn, { aloneSince: Math.max(...replicatedUntil) });
  }
  for (const id of added) {
    note(turn, "standby_in_sync", id);
    sendHeartbeat(turn, id);
  }
  for (const id of dropped) {
    note(turn, "standby_out_of_sync", id);
    if (peers.get(id)?.stopping) sendHeartbeat(turn, id);
  }
  if (dropped.length > 0 && next.length === 0 && turn.options.syncMode !== "async") {
    note(turn, "degraded", "no standby is in sync: acknowledged writes exist only on this node");
  }
  advanceCommit(turn);
}
