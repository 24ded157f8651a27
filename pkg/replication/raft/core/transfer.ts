import type { NodeId } from "../../../base/index.ts";
import { diskPressureReason } from "../../core/disk-conditions.ts";
import { takeoverDelayMs } from "../../core/takeover.ts";
import { leadershipOf, note, refuse, send, setLead } from "../../core/turn.ts";
import type { RaftInput } from "./effects.ts";
import { isActive, isLeaderGone } from "./leader-quorum.ts";
import { includes } from "./membership.ts";
import { becomeFollower } from "./roles.ts";
import type { Peer } from "./state.ts";
import { membershipOf, type Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;

/** RA-27: transfers leadership to an active voter once its log has caught up. */
export function onTransfer(turn: Turn, input: Of<"transfer">): void {
  const { s } = turn;
  const { ticket } = input;
  if (s.lead === null) {
    const code = s.leader === null ? "NO_LEADER" : "NOT_LEADER";
    refuse(turn, [ticket], code, s.leader === null ? "no leader is known" : `${s.leader} leads`);
    return;
  }
  if (s.lead.transfer !== null) {
    const reason = `a leadership transfer to ${s.lead.transfer.target} is already in progress`;
    refuse(turn, [ticket], "CONFLICT", reason, "run the command again in a moment");
    return;
  }
  const self = turn.options.id;
  const target = input.target ?? bestSuccessor(turn);
  if (target === undefined) {
    const reason = `no other voter is responding; ${self} stays leader`;
    refuse(turn, [ticket], "NO_QUORUM", reason, "start another voter first: nornicctl member list");
  } else if (target === self) {
    refuse(turn, [ticket], "CONFLICT", `${target} is already the leader`, "no action is needed");
  } else if (!isEligibleSuccessor(turn, target)) {
    const cause = isUnreachable(turn, target) ? "is unreachable" : "is not an active voter";
    const reason = `${target} ${cause}; ${self} stays leader`;
    refuse(turn, [ticket], "INVALID", reason, "choose another voter: nornicctl member list");
  } else startTransfer(turn, target, ticket);
}

/**
 * RA-40: steps down by transferring leadership. If there is no eligible successor, the request is
 * refused and this node remains the leader.
 */
export function onStepDown(turn: Turn, { ticket }: Of<"step_down">): void {
  onTransfer(turn, { kind: "transfer", ticket, target: null });
}

/** RA-27: transfers leadership at shutdown, and chooses again if the target goes away meanwhile. */
export function transferAtShutdown(turn: Turn): void {
  const { lead } = turn.s;
  if (lead === null) return;
  const { transfer, peers } = lead;
  const isRunning = (id: NodeId) => isEligibleSuccessor(turn, id) && !peers.get(id)?.cutOff;
  if (transfer !== null && (transfer.ticket !== null || isRunning(transfer.target))) return;
  const target = bestSuccessor(turn);
  if (target !== undefined && isRunning(target)) startTransfer(turn, target, null);
}

/** Whether the member's connection has failed, or it has been silent for most of a transfer's time. */
function isUnreachable(turn: Turn, id: NodeId): boolean {
  const peer = leadershipOf(turn).peers.get(id);
  if (peer === undefined) return false;
  return peer.cutOff || 2 * (turn.s.now - peer.lastContactAt) > turn.options.ticks.transferTicks;
}

function isEligibleSuccessor(turn: Turn, id: NodeId): boolean {
  const { s, options, rules } = turn;
  const peer = leadershipOf(turn).peers.get(id);
  if (peer === undefined || peer.stopping || !isActive(s, peer, options.ticks.electionTicks))
    return false;
  const member = membershipOf(s).voters.find((candidate) => candidate.id === id);
  return member !== undefined && rules.matchesDisk(member, peer.disk, false);
}

/**
 * Returns the active voter best suited to become leader, if any. Prefers a connected voter, then
 * free disk space, then one that needs no snapshot, then the shortest apply delay, then the
 * highest match index.
 */
function bestSuccessor(turn: Turn): NodeId | undefined {
  let best: readonly [NodeId, Peer] | undefined;
  for (const candidate of leadershipOf(turn).peers) {
    if (
      isEligibleSuccessor(turn, candidate[0]) &&
      (best === undefined || isBetter(turn, candidate[1], best[1]))
    )
      best = candidate;
  }
  return best?.[0];
}

function isBetter({ s, options }: Turn, candidate: Peer, other: Peer): boolean {
  if (candidate.cutOff !== other.cutOff) return other.cutOff;
  if (candidate.full !== other.full) return other.full;
  const delayOf = (peer: Peer): number =>
    peer.progress.phase === "snapshot" ? Infinity : takeoverDelayMs(peer, s.now, options);
  if (delayOf(candidate) !== delayOf(other)) return delayOf(candidate) < delayOf(other);
  return candidate.progress.match > other.progress.match;
}

/**
 * RA-33: transfers leadership when the leader's disk is full and another voter has space, so that
 * one node cannot stop all writes. A new leader waits one election timeout first, so that
 * leadership does not flap when several disks fill up together.
 */
export function transferIfDiskFull(turn: Turn): void {
  const { s, options } = turn;
  const lead = leadershipOf(turn);
  if (s.phase !== "ready" || lead.transfer !== null || diskPressureReason(s.space) === null) return;
  if (s.now - lead.since < options.ticks.electionTicks) return;
  const target = bestSuccessor(turn);
  if (target === undefined || lead.peers.get(target)?.full !== false) return;
  startTransfer(turn, target, null);
}

function startTransfer(turn: Turn, target: NodeId, ticket: number | null): void {
  const deadline = turn.s.now + turn.options.ticks.transferTicks;
  setLead(turn, { transfer: { target, ticket, deadline, requested: false } });
  note(turn, "transfer_started", `to ${target}`);
  advanceTransfer(turn);
}

/**
 * RA-15: sends TimeoutNow once the transfer target has caught up. The leader then gives up its
 * lease for the rest of the term, because the target may be elected at any moment.
 */
export function advanceTransfer(turn: Turn): void {
  const { s } = turn;
  const { transfer, peers } = leadershipOf(turn);
  if (transfer === null || transfer.requested) return;
  if (peers.get(transfer.target)?.progress.match !== s.log.last) return;
  send(turn, transfer.target, { kind: "timeout_now", term: s.hard.term });
  setLead(turn, { transfer: { ...transfer, requested: true }, leaseForfeited: true });
}

/** Aborts a timed-out transfer, so that the leader accepts writes again. */
export function expireTransfer(turn: Turn): void {
  const { transfer } = leadershipOf(turn);
  if (transfer === null || turn.s.now < transfer.deadline) return;
  setLead(turn, { transfer: null });
  const { target, ticket } = transfer;
  const isGone = isUnreachable(turn, target);
  const reason = `${target} ${isGone ? "is unreachable" : "did not take over in time"}`;
  note(turn, "transfer_failed", reason);
  if (ticket !== null && isGone) {
    const hint = "start or reconnect it, or choose another voter: nornicctl member list";
    refuse(turn, [ticket], "CONFLICT", `${reason}; ${turn.options.id} stays leader`, hint);
  } else if (ticket !== null) refuse(turn, [ticket], "LAGGING", reason);
  if (!isLeaderGone(turn)) return;
  const successor = bestSuccessor(turn);
  if (successor !== undefined)
    send(turn, successor, { kind: "timeout_now", term: turn.s.hard.term });
  stepDownAfterRemoval(turn);
}

/**
 * RA-22, RA-61: a leader that is no longer a voter starts an ordinary transfer. A successor that
 * campaigned at once could lack entries in flight, and lose the election.
 */
export function transferAfterRemoval(turn: Turn): void {
  const successor = leadershipOf(turn).transfer === null ? bestSuccessor(turn) : undefined;
  if (successor !== undefined) startTransfer(turn, successor, null);
  const { transfer } = leadershipOf(turn);
  // The successor will not contact a node that is no member.
  const isDone = transfer?.requested && !includes(membershipOf(turn.s), turn.options.id);
  if (transfer === null || isDone) stepDownAfterRemoval(turn);
}

function stepDownAfterRemoval(turn: Turn): void {
  const { term } = turn.s.hard;
  note(turn, "removed", "this node was the leader and is no longer a voter");
  becomeFollower(turn, term, null, "the committed membership no longer lists it as a voter");
}
