import type { LogIndex, NodeId, Term } from "../../../../base/index.ts";
import { diskPressureReason } from "../../../core/disk-conditions.ts";
import { appendEntries } from "../../../core/log.ts";
import { note, send } from "../../../core/turn.ts";
import type { Entry } from "../../../ports/index.ts";
import { termAt } from "../../../progress/index.ts";
import type { HaHeartbeat, WalBatch } from "../../messages.ts";
import { abortPromotion, followPrimary } from "../failover/roles.ts";
import { promiseTicks } from "../options.ts";
import type { FollowedPrimary, HaState } from "../state.ts";
import { setEpoch, type Turn } from "../turn.ts";
import { onEpochTable } from "./rejoin.ts";
import { acknowledge, followCommit, reportedPositions } from "./reported-positions.ts";

/**
 * HA-3: follows the sender as primary if its epoch is newer, or if it has the current epoch and
 * this node has not voted for another node in that epoch. Returns whether the sender was accepted.
 */
function acceptPrimary(turn: Turn, from: NodeId, epoch: HaHeartbeat["epoch"]): boolean {
  const { s, rules } = turn;
  if (!rules.acceptsEpoch(epoch, s.hard.term)) return false;
  if (epoch <= s.hard.term) {
    const { votedFor } = s.hard;
    if (s.lead !== null || (votedFor !== null && votedFor !== from)) {
      note(turn, "message_refused", `${from} claims epoch ${epoch}, which belongs to ${votedFor}`);
      // The lease service granted this epoch to the sender, but this node voted for another node
      // (or itself) in it and cannot follow. Move to the next epoch: the response carries it and
      // forces the sender to start a new epoch too.
      if (s.lead === null) leaveEpoch(turn);
      return false;
    }
    if (s.follow?.epoch === epoch && votedFor === from) return true;
  }
  followPrimary(turn, from, epoch > s.hard.term ? epoch : s.hard.term);
  return true;
}

function leaveEpoch(turn: Turn): void {
  const { s } = turn;
  abortPromotion(turn, "the requested epoch already has a primary");
  setEpoch(turn, (s.hard.term + 1) as Term, null);
  s.quietSince = s.now;
}

function setFollow(turn: Turn, change: Partial<FollowedPrimary>): void {
  const { s } = turn;
  if (s.follow !== null) s.follow = { ...s.follow, ...change };
}

/**
 * HA-3, HA-20: responds to the primary's heartbeat with this standby's log positions and a
 * time-limited promise not to become primary.
 */
export function onHeartbeat(turn: Turn, from: NodeId, message: HaHeartbeat): void {
  const { s, options } = turn;
  const isAccepted = acceptPrimary(turn, from, message.epoch);
  // HA-33: renew the promise even while this node is attempting promotion. This is safe, because
  // the attempt waits for the promise to expire. A primary that cannot reach the lease service
  // needs the promise to keep acknowledging writes.
  const promise = isAccepted && s.follow?.yielded !== true;
  if (isAccepted) {
    s.quietSince = s.now;
    const isInSync = message.inSync && message.disk === options.disk;
    const commit = Math.max(message.commit, s.follow?.commit ?? 0) as LogIndex;
    setFollow(turn, {
      lastContactAt: s.now,
      reportedInSync: isInSync,
      joinedAt: s.follow?.reportedInSync === true ? s.follow.joinedAt : commit,
      commit,
      last: message.last.index,
      gone: false,
    });
    if (promise) s.promiseUntil = s.now + promiseTicks(options, message.promiseMs);
    if (message.table !== null) onEpochTable(turn, message.table);
    if (s.aligned) followCommit(turn);
  }
  sendStatus(turn, from, message, promise);
}

/**
 * HA-48: tells the primary that this standby is stopping. The standby keeps acknowledging writes
 * until the primary no longer reports it as in sync.
 */
export function announceStop(turn: Turn): void {
  const { s, options } = turn;
  if (s.follow?.epoch !== s.hard.term) return;
  sendStatus(turn, s.follow.primary, { at: 0, round: 0 }, false);
  s.leaveDeadline = s.now + options.ticks.fenceTicks;
}

/** HA-48: whether a stopping standby still waits to be removed from the in-sync set. */
export function isLeavingInSyncSet({ follow, now, leaveDeadline }: HaState): boolean {
  return follow?.reportedInSync === true && !follow.gone && now < leaveDeadline;
}

function sendStatus(
  turn: Turn,
  to: NodeId,
  message: Pick<HaHeartbeat, "at" | "round">,
  promise: boolean,
): void {
  const { s, options } = turn;
  send(turn, to, {
    kind: "heartbeat_response",
    epoch: s.hard.term,
    at: message.at,
    round: message.round,
    disk: options.disk,
    ...reportedPositions(turn, to),
    applied: s.applied,
    leasePromise: promise,
    ...(diskPressureReason(s.space) === null ? {} : { diskFull: true as const }),
    ...(s.isSyncOverdue && { syncOverdue: true as const }),
    ...(s.phase === "stopping" && { stopping: true as const }),
  });
}

/**
 * HA-13: appends only contiguous entries. Out-of-order batches are buffered, and duplicates are
 * acknowledged again.
 */
export function onWalBatch(turn: Turn, from: NodeId, batch: WalBatch): void {
  const { s, options } = turn;
  if (!acceptPrimary(turn, from, batch.epoch)) {
    acknowledge(turn, from, null);
    return;
  }
  s.quietSince = s.now;
  setFollow(turn, {
    lastContactAt: s.now,
    gone: false,
    commit: Math.max(batch.commit, s.follow?.commit ?? 0) as LogIndex,
  });
  if (!isContiguous(batch)) {
    note(turn, "message_refused", `the entries from ${from} are not contiguous`);
    return;
  }
  if (!s.aligned) {
    acknowledge(turn, from, null);
    return;
  }
  if (batch.prev.index > s.log.last) {
    if (s.early.length < options.limits.earlyBatchesMax) s.early = [...s.early, batch];
    acknowledge(turn, from, batch.prev.index);
    return;
  }
  const before = s.log.last;
  if (!appendBatch(turn, batch)) return;
  appendBuffered(turn);
  followCommit(turn);
  if (s.log.last === before) acknowledge(turn, from, null);
  else turn.effects.push({ kind: "echo", seq: s.log.last });
}

function appendBuffered(turn: Turn): void {
  const { s } = turn;
  for (;;) {
    const next = s.early.find(({ prev }) => prev.index <= s.log.last);
    if (next === undefined) return;
    s.early = s.early.filter((one) => one !== next);
    if (!appendBatch(turn, next)) return;
  }
}

function appendBatch(turn: Turn, batch: WalBatch): boolean {
  const { s, rules } = turn;
  const { prev, entries } = batch;
  const known = prev.index < s.log.base.index ? prev.term : termAt(s.log, prev.index);
  if (!rules.logMatches(known, prev.term)) {
    s.aligned = false;
    note(
      turn,
      "message_refused",
      `entry ${prev.index} does not match the primary's log; comparing the logs again`,
    );
    return false;
  }
  const newEntries = entries.filter((entry) => entry.index > s.log.last);
  if (newEntries.length > 0) appendEntries(turn, newEntries);
  return true;
}

function isContiguous({ prev, entries, epoch }: WalBatch): boolean {
  let { index, term }: { index: number; term: number } = prev;
  for (const entry of entries as readonly Entry[]) {
    index += 1;
    if (entry.index !== index || entry.term < term || entry.term > epoch) return false;
    term = entry.term;
  }
  return true;
}

/**
 * Handles the confirmation that the log has accepted all entries up to `upTo`. They may now be
 * reported to the primary as received.
 */
export function onEchoed(turn: Turn, upTo: number): void {
  const { s, options } = turn;
  if (s.lead !== null || !s.aligned) return;
  s.logged = Math.max(s.logged, Math.min(upTo, s.log.last)) as LogIndex;
  if (s.follow !== null && options.syncMode === "semi_sync") {
    acknowledge(turn, s.follow.primary, null);
  }
}
