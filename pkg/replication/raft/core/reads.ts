import type { LogIndex, NodeId } from "../../../base/index.ts";
import { leadershipOf, refuse, send, setLead } from "../../core/turn.ts";
import type { ReadIndex, ReadIndexResponse } from "../messages.ts";
import type { RaftInput } from "./effects.ts";
import { followCommit } from "./follower.ts";
import { reachedByQuorum } from "./leader-quorum.ts";
import { broadcastHeartbeat } from "./leadership.ts";
import { holdsLease } from "./lease.ts";
import type { ForwardedReads, Reader } from "./state.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;

/**
 * While the leader is heard, a ReadIndex request may take this many election timeouts. It needs up to
 * three round trips: its own, the leader's current heartbeat round, and the next.
 */
const READ_INDEX_TIMEOUTS_MAX = 4;

/** RA-13 to RA-16: serves a linearizable read, using the leader lease or the ReadIndex protocol. */
export function onRead(turn: Turn, input: Of<"read">): void {
  const { s, options } = turn;
  const { ticket, level } = input;
  if (s.phase !== "ready") {
    const code = s.phase === "starting" ? "NO_LEADER" : "SHUTTING_DOWN";
    refuse(turn, [ticket], code, `the node is ${s.phase}`);
    return;
  }
  if (pendingReadCount(turn) >= options.limits.readsMax) {
    refuse(turn, [ticket], "OVERLOADED", `${options.limits.readsMax} reads are already waiting`);
    return;
  }
  if (s.lead !== null) {
    if (level === "LEADER" && mayUseLease(turn)) serveReadAt(turn, ticket, s.hard.commit);
    else queueRead(turn, { ticket });
    return;
  }
  if (s.leader === null) {
    refuse(turn, [ticket], "NO_LEADER", "no leader is known");
  } else {
    s.queuedForwards = [...s.queuedForwards, { ticket, level }];
    forwardReads(turn);
  }
}

function mayUseLease(turn: Turn): boolean {
  return turn.rules.mayRead(turn.s.hard.commit, leadershipOf(turn).readyIndex) && holdsLease(turn);
}

function pendingReadCount(turn: Turn): number {
  const { s } = turn;
  const round = s.lead?.readRound?.readers.length ?? 0;
  const leading = round + (s.lead?.queuedReads.length ?? 0);
  const following = s.queuedForwards.length + (s.forwarded?.tickets.length ?? 0);
  return leading + following + s.readyReads.length;
}

function serveReadAt(turn: Turn, ticket: number, index: LogIndex): void {
  const { s, rules } = turn;
  if (rules.hasReached(s.applied, index)) {
    turn.effects.push({ kind: "read_ready", ticket, index });
  } else s.readyReads = [...s.readyReads, { ticket, index }];
}

function queueRead(turn: Turn, reader: Reader): void {
  const lead = leadershipOf(turn);
  setLead(turn, { queuedReads: [...lead.queuedReads, reader] });
  startReadRound(turn);
}

/**
 * RA-14: starts a heartbeat round that confirms leadership for the queued reads. Only one such
 * round runs at a time; reads that arrive during it share the next one.
 */
export function startReadRound(turn: Turn): void {
  const { s, rules } = turn;
  const { lead } = s;
  if (lead === null || lead.readRound !== null || lead.queuedReads.length === 0) return;
  if (!rules.mayRead(s.hard.commit, lead.readyIndex)) return;
  broadcastHeartbeat(turn);
  const readRound = { round: s.round, index: s.hard.commit, readers: lead.queuedReads };
  setLead(turn, { readRound, queuedReads: [] });
  confirmReads(turn);
}

export function confirmReads(turn: Turn): void {
  const { s, rules } = turn;
  const readRound = s.lead?.readRound;
  if (readRound === null || readRound === undefined) return;
  const acknowledgedRound = reachedByQuorum(turn, s.round, (peer) => peer.round);
  if (!rules.confirms(acknowledgedRound, readRound.round)) return;
  setLead(turn, { readRound: null });
  for (const reader of readRound.readers) {
    if ("ticket" in reader) serveReadAt(turn, reader.ticket, readRound.index);
    else sendReadIndexResponse(turn, reader.from, reader.id, readRound.index);
  }
  startReadRound(turn);
}

function sendReadIndexResponse(turn: Turn, to: NodeId, id: number, index: LogIndex | null): void {
  send(turn, to, { kind: "read_index_response", term: turn.s.hard.term, id, index });
}

/** Sends one ReadIndex request for all queued follower reads. At most one is in flight. */
export function forwardReads(turn: Turn): void {
  const { s, options } = turn;
  if (s.forwarded !== null || s.queuedForwards.length === 0 || s.leader === null) return;
  s.forwardId += 1;
  const deadline = s.now + options.ticks.electionTicks;
  const tickets = s.queuedForwards.map(({ ticket }) => ticket);
  const acceptsLease = s.queuedForwards.every(({ level }) => level === "LEADER");
  s.forwarded = { id: s.forwardId, deadline, tickets, acceptsLease };
  s.queuedForwards = [];
  sendReadIndex(turn, s.leader, s.forwarded);
}

function sendReadIndex(turn: Turn, leader: NodeId, { id, acceptsLease }: ForwardedReads): void {
  const { term } = turn.s.hard;
  const kind = "read_index";
  send(turn, leader, acceptsLease ? { kind, term, id, lease: true } : { kind, term, id });
}

/** Repeats an overdue ReadIndex request, which may have been lost while a connection was down. */
export function repeatForwarded(turn: Turn): void {
  const { s, options } = turn;
  if (s.forwarded === null || s.leader === null) return;
  const { electionTicks, heartbeatTicks } = options.ticks;
  const age = s.now - (s.forwarded.deadline - electionTicks);
  if (age % (2 * heartbeatTicks) !== 0) return;
  sendReadIndex(turn, s.leader, s.forwarded);
}

export function onReadIndex(turn: Turn, from: NodeId, message: ReadIndex): void {
  const { s, options } = turn;
  if (s.lead === null || message.term !== s.hard.term) {
    sendReadIndexResponse(turn, from, message.id, null);
  } else if (message.lease && mayUseLease(turn)) {
    sendReadIndexResponse(turn, from, message.id, s.hard.commit);
  } else if (pendingReadCount(turn) < options.limits.readsMax) {
    queueRead(turn, { from, id: message.id });
  }
}

/**
 * RA-14: handles the leader's ReadIndex response on a follower. The reads are served only if the
 * request id, leader and term all match.
 */
export function onReadIndexResponse(turn: Turn, from: NodeId, response: ReadIndexResponse): void {
  const { s } = turn;
  const { forwarded } = s;
  if (forwarded === null || forwarded.id !== response.id || from !== s.leader) return;
  s.forwarded = null;
  if (response.index === null || response.term !== s.hard.term) {
    refuse(turn, forwarded.tickets, "NO_LEADER", `${from} could not confirm its leadership`);
  } else {
    followCommit(turn, response.index);
    for (const ticket of forwarded.tickets) serveReadAt(turn, ticket, response.index);
  }
  forwardReads(turn);
}

/** FC-077: fails the reads of a timed-out ReadIndex request instead of serving stale data. */
export function expireForwarded(turn: Turn): void {
  const { s, options } = turn;
  if (s.forwarded === null || s.now < s.forwarded.deadline) return;
  const { electionTicks } = options.ticks;
  const extended = s.forwarded.deadline + (READ_INDEX_TIMEOUTS_MAX - 1) * electionTicks;
  if (s.sinceLeader < electionTicks && s.now < extended) return;
  refuse(turn, s.forwarded.tickets, "NO_QUORUM", "the leader did not confirm the read in time");
  s.forwarded = null;
  forwardReads(turn);
}
