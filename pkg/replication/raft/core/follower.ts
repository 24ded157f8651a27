import type { LogIndex, NodeId } from "../../../base/index.ts";
import { diskPressureReason } from "../../core/disk-conditions.ts";
import { truncateLog } from "../../core/log.ts";
import { note, send } from "../../core/turn.ts";
import type { Entry } from "../../ports/index.ts";
import { firstOfTerm, termAt } from "../../progress/index.ts";
import type { Append, Heartbeat, HeartbeatResponse } from "../messages.ts";
import { replacesBootstrap, unverifiedBootstrap } from "./bootstrap.ts";
import { setCommit } from "./commit.ts";
import { givePromise } from "./lease.ts";
import { decodeMembership } from "./membership.ts";
import { areValidEntries } from "./replication.ts";
import { recordLeaderContact } from "./roles.ts";
import { appendAll, type Turn } from "./turn.ts";

/**
 * RA-6, RA-7: handles AppendEntries on a follower. The entries must pass the log consistency check.
 * The local log is truncated only where an existing entry has a different term than the leader's.
 */
export function onAppend(turn: Turn, from: NodeId, message: Append): void {
  const { s, rules } = turn;
  if (!rules.acceptsLeaderTerm(message.term, s.hard.term)) {
    reject(turn, from, message.prevIndex);
    return;
  }
  if (s.role === "leader" && message.term === s.hard.term) {
    note(turn, "message_refused", `${from} claims to be leader of the term that this node leads`);
    return;
  }
  if (!areValidEntries(message.entries, message) || message.entries.some(isMalformedConfig)) {
    note(turn, "message_refused", `entries from ${from} are out of sequence or malformed`);
    return;
  }
  recordLeaderContact(turn, from, message.term, message.commit);
  if (s.installing !== null || s.lost) return;
  const skipped = Math.min(
    message.entries.length,
    Math.max(0, s.log.base.index - message.prevIndex),
  );
  const prevIndex = (message.prevIndex + skipped) as LogIndex;
  const end = (message.prevIndex + message.entries.length) as LogIndex;
  if (end <= s.log.base.index) {
    acknowledge(turn, end, message.commit);
    return;
  }
  const prevTerm = skipped > 0 ? s.log.base.term : message.prevTerm;
  if (!rules.matchesPrevEntry(termAt(s.log, prevIndex), prevTerm) || prevIndex > s.log.last) {
    reject(turn, from, prevIndex);
    return;
  }
  if (prevIndex === 1 && unverifiedBootstrap(s) !== undefined) {
    // RA-46: request entry 1, to compare its content.
    reject(turn, from, prevIndex);
    return;
  }
  if (!mergeEntries(turn, message.entries.slice(skipped), prevIndex)) return;
  acknowledge(turn, end, message.commit);
}

function isMalformedConfig(entry: Entry): boolean {
  return entry.kind === "config" && decodeMembership(entry.payload) === undefined;
}

function mergeEntries(turn: Turn, entries: readonly Entry[], prevIndex: LogIndex): boolean {
  const { s, rules } = turn;
  const conflict = entries.find(
    (entry) =>
      entry.index <= s.log.last &&
      (termAt(s.log, entry.index) !== entry.term || replacesBootstrap(s, entry)),
  );
  const from = rules.cutFrom(conflict?.index ?? null, (prevIndex + 1) as LogIndex);
  if (from !== null && from <= s.log.last) {
    if (from <= s.hard.commit) {
      note(turn, "message_refused", `entry ${from} is committed and differs from the leader's`);
      return false;
    }
    truncateLog(turn, from);
    s.verified = Math.min(s.verified, from - 1) as LogIndex;
    const configs = s.configs.filter((config) => rules.keepsConfig(config.index, from));
    // Other code detects membership changes by comparing `configs` by reference, so replace the
    // array only if a configuration was dropped.
    if (configs.length !== s.configs.length) s.configs = configs;
    note(turn, "tail_replaced", `entries from ${from} on were never committed`);
  }
  const newEntries = entries.filter((entry) => entry.index > s.log.last);
  if (newEntries.length > 0) appendAll(turn, newEntries);
  return true;
}

/**
 * RA-7, RA-8: records that the log matches the leader's up to `upTo`. The acknowledgement is sent
 * once those entries are durable.
 */
function acknowledge(turn: Turn, upTo: LogIndex, commit: LogIndex): void {
  const { s } = turn;
  const isDuplicate = upTo <= s.verified;
  s.verified = Math.max(s.verified, upTo) as LogIndex;
  s.ackOwed = true;
  if (isDuplicate) s.acked = -1;
  followCommit(turn, commit);
  sendPendingAck(turn);
}

/**
 * RA-7: advances to the leader's commit index, capped at the matched and durable part of the log.
 * The persisted commit index therefore never exceeds the log, even after a crash.
 */
export function followCommit(turn: Turn, leaderCommit: LogIndex): void {
  const { s, rules } = turn;
  s.receivedCommit = Math.max(s.receivedCommit, leaderCommit) as LogIndex;
  setCommit(turn, Math.min(s.durable, rules.commitBound(s.receivedCommit, s.verified)) as LogIndex);
}

/**
 * RA-8: acknowledges to the leader the highest index that both matches its log and is durable,
 * unless that index was already acknowledged.
 */
export function sendPendingAck(turn: Turn): void {
  const { s, rules } = turn;
  if (!s.ackOwed || s.leader === null || s.role !== "follower") return;
  const matchIndex = rules.acknowledged(s.verified, s.durable) as LogIndex;
  s.ackOwed = matchIndex < s.verified;
  if (matchIndex <= s.acked) return;
  s.acked = matchIndex;
  send(turn, s.leader, {
    kind: "append_response",
    term: s.hard.term,
    success: true,
    matchIndex,
    disk: s.disk,
  });
}

function reject(turn: Turn, to: NodeId, prevIndex: LogIndex): void {
  const { s } = turn;
  const conflictTerm = termAt(s.log, prevIndex) ?? null;
  const end = (s.log.last + 1) as LogIndex;
  send(turn, to, {
    kind: "append_response",
    term: s.hard.term,
    success: false,
    prevIndex,
    conflictIndex: conflictTerm === null ? end : firstOfTerm(s.log, prevIndex),
    conflictTerm,
    disk: s.disk,
  });
}

/**
 * RA-14, RA-25: handles a heartbeat on a follower. Records the leader contact, and checks that the
 * log still has the entries that this node previously acknowledged.
 */
export function onHeartbeat(turn: Turn, from: NodeId, message: Heartbeat): void {
  const { s, rules } = turn;
  let promise: HeartbeatResponse["promise"];
  if (rules.acceptsLeaderTerm(message.term, s.hard.term)) {
    if (s.role === "leader" && message.term === s.hard.term) {
      note(turn, "message_refused", `${from} claims to be leader of the term that this node leads`);
      return;
    }
    recordLeaderContact(turn, from, message.term, message.commit);
    promise = givePromise(turn, message);
    detectLostEntries(turn, message);
    if (!s.lost && s.installing === null) followCommit(turn, message.commit);
  }
  send(turn, from, {
    kind: "heartbeat_response",
    term: s.hard.term,
    round: message.round,
    at: message.at,
    matchIndex: rules.acknowledged(s.verified, s.durable) as LogIndex,
    verified: s.verified,
    intact: !s.lost,
    disk: s.disk,
    promise,
    ...(s.phase === "stopping" && { stopping: true as const }),
    ...(diskPressureReason(s.space) === null ? {} : { diskFull: true as const }),
  });
}

function detectLostEntries(turn: Turn, message: Heartbeat): void {
  const { s } = turn;
  if (message.disk !== s.disk || s.installing !== null || s.lost) return;
  if (message.prevIndex <= s.log.base.index) return;
  const ownTerm = termAt(s.log, message.prevIndex);
  if (ownTerm === message.prevTerm) {
    s.verified = Math.max(s.verified, message.prevIndex) as LogIndex;
    return;
  }
  s.lost = true;
  note(
    turn,
    "log_lost",
    `entry ${message.prevIndex} was acknowledged from this disk but is missing`,
  );
}

/**
 * RA-47: continues under a new disk id. No membership counts that id yet, so the votes and
 * acknowledgements that the old disk has forgotten cannot be contradicted.
 */
export function onDiskRenewed(turn: Turn, disk: string): void {
  const { s } = turn;
  s.disk = disk;
  s.lost = false;
  s.acked = -1;
  note(turn, "disk_renewed", `catching up from entry ${s.log.last}`);
}
