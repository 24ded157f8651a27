import { NO_POSITION, type NodeId, type Term } from "../../../base/index.ts";
import { leadershipOf, note, send, setLead, setPeer } from "../../core/turn.ts";
import {
  createProgress,
  lastPosition,
  onAcknowledged,
  onHeartbeatAcknowledged,
} from "../../progress/index.ts";
import type { HaHeartbeatResponse, WalAck } from "../messages.ts";
import { epochTableOf } from "./epoch-table.ts";
import { coversEarlierEpochs, definitelyInSync, hasAuthority } from "./failover/authority.ts";
import { stopsInSync } from "./failover/standby-contact.ts";
import { noStandbyRefusal } from "./no-standby.ts";
import { replicateTo } from "./replication.ts";
import { newStandbyProgress } from "./standby-progress.ts";
import type { StandbyProgress } from "./state.ts";
import type { Turn } from "./turn.ts";

type ReportedPositions = Pick<WalAck, "aligned" | "received" | "durable">;

export function broadcastHeartbeat(turn: Turn): void {
  const lead = leadershipOf(turn);
  setLead(turn, {
    heartbeatElapsed: 0,
    sentCommit: turn.s.hard.commit,
    round: lead.round + 1,
  });
  for (const id of lead.peers.keys()) sendHeartbeat(turn, id);
}

export function sendHeartbeat(turn: Turn, to: NodeId): void {
  const { s, options } = turn;
  const { peers } = leadershipOf(turn);
  const peer = peers.get(to);
  if (peer === undefined) return;
  const ready = peer.aligned && coversEarlierEpochs(turn, to);
  send(turn, to, {
    kind: "heartbeat",
    epoch: s.hard.term,
    at: s.now,
    round: leadershipOf(turn).round,
    last: lastPosition(s.log) ?? NO_POSITION,
    commit: s.hard.commit,
    authority: hasAuthority(turn),
    inSync: ready && definitelyInSync(turn).includes(to) && !mayExit(turn, to),
    disk: peer.disk,
    table: peer.aligned ? null : epochTableOf(s.log, options.limits.tableRunsMax, s.applied),
    promiseMs: options.ticks.ttlTicks * (options.tickMs ?? 10),
  });
}

/**
 * HA-50: whether a stopping standby that stays in the set has acknowledged the last write that needs
 * it. A standby of any release exits when a heartbeat reports it as not in sync.
 */
function mayExit(turn: Turn, id: NodeId): boolean {
  if (!stopsInSync(turn, id)) return false;
  return turn.s.hard.commit === turn.s.log.last || noStandbyRefusal(turn) === undefined;
}

/**
 * HA-9, HA-12: handles a standby's heartbeat response on the primary. Records the standby's log
 * positions and its time-limited promise not to seek promotion, which acts as a lease.
 */
export function onHeartbeatResponse(turn: Turn, from: NodeId, response: HaHeartbeatResponse): void {
  const { s } = turn;
  if (!acceptResponse(turn, from, response) || response.at > s.now) return;
  const peer = leadershipOf(turn).peers.get(from) as StandbyProgress;
  setPeer(turn, from, {
    applied: response.applied,
    stopping: response.stopping === true,
    applyDelayMs: response.applyDelayMs ?? 0,
    full: response.diskFull === true,
    overdueSince: response.syncOverdue === true ? (peer.overdueSince ?? s.now) : null,
    promisedAt: response.leasePromise ? Math.max(peer.promisedAt, response.at) : peer.promisedAt,
  });
  recordPositions(turn, from, response);
  const now = leadershipOf(turn).peers.get(from) as StandbyProgress;
  // A standby that returns from a clean stop needs the epoch table before it can rejoin.
  const hasReturned = peer.stopping && response.stopping !== true;
  if (hasReturned || (!peer.stopping && mayExit(turn, from))) sendHeartbeat(turn, from);
  if (!now.aligned) return;
  const round = { at: response.at, verified: response.received };
  const { heartbeatTicks } = turn.options.ticks;
  setPeer(turn, from, { progress: onHeartbeatAcknowledged(now.progress, round, heartbeatTicks) });
  replicateTo(turn, from);
}

export function onWalAck(turn: Turn, from: NodeId, ack: WalAck): void {
  if (!acceptResponse(turn, from, ack)) return;
  recordPositions(turn, from, ack);
  replicateTo(turn, from);
}

/**
 * HA-9, HA-24: returns whether a standby's response is from the current epoch, and if so records
 * the contact. If the id of the standby's data directory has changed, the directory was wiped, so
 * the standby's replication progress is reset.
 */
function acceptResponse(
  turn: Turn,
  from: NodeId,
  response: { readonly epoch: Term; readonly disk: string },
): boolean {
  const { s, rules } = turn;
  const peer = s.lead?.peers.get(from);
  if (peer === undefined || !rules.isCurrentEpoch(response.epoch, s.hard.term)) return false;
  if (!rules.isSameDisk(peer.disk, response.disk)) {
    if (peer.disk !== null) note(turn, "standby_wiped", `${from} came back with another disk`);
    setPeer(turn, from, newStandbyProgress(s.now, response.disk));
  }
  if (peer.lastContactAt !== s.now) setPeer(turn, from, { lastContactAt: s.now });
  return true;
}

function recordPositions(
  turn: Turn,
  from: NodeId,
  { aligned, received, durable }: ReportedPositions,
): void {
  const { s } = turn;
  const peer = leadershipOf(turn).peers.get(from) as StandbyProgress;
  if (!aligned) {
    if (peer.aligned) {
      const { promisedAt, disk } = peer;
      setPeer(turn, from, { ...newStandbyProgress(s.now, disk), promisedAt });
    }
    return;
  }
  if (received > s.log.last) return;
  const progress = peer.aligned
    ? onAcknowledged(peer.progress, durable)
    : onAcknowledged(createProgress(durable), durable);
  const isCaughtUp = received === s.log.last;
  setPeer(turn, from, {
    aligned: true,
    received: Math.max(peer.received, received) as StandbyProgress["received"],
    evenAt: isCaughtUp ? s.now : peer.evenAt,
    progress,
  });
}
