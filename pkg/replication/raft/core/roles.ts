import type { LogIndex, NodeId, Term } from "../../../base/index.ts";
import type { PendingBatch } from "../../core/state.ts";
import { note, refuse } from "../../core/turn.ts";
import { configIndexOf, isBootstrapLog, randomBelow, setTerm, type Turn } from "./turn.ts";

/** Cap on the election backoff, in additional election timeouts. */
export const ELECTION_BACKOFF_MAX = 2;

/**
 * The random part of the election timeout is at most the minimum timeout divided by this value. The
 * Raft paper uses a full timeout (section 9.3), but pre-vote makes a split vote cheap, so half is
 * enough and elects a leader sooner.
 */
const ELECTION_JITTER_DIVISOR = 2;

/**
 * RA-3: resets the election timer to a new random timeout. Consecutive failures add a backoff, so
 * that other nodes campaign first. The backoff is capped in case no other node can win.
 */
export function restartElectionTimer(turn: Turn): void {
  const { electionTicks } = turn.options.ticks;
  turn.s.electionElapsed = 0;
  const jitter = randomBelow(turn, Math.ceil(electionTicks / ELECTION_JITTER_DIVISOR));
  turn.s.electionTimeout = electionTicks * (1 + turn.s.backoffCount) + jitter;
}

/**
 * RA-1: becomes a follower in `term`, ending any leadership or campaign. `leader` is null if the
 * leader is unknown.
 */
export function becomeFollower(
  turn: Turn,
  term: Term,
  leader: NodeId | null,
  reason: string,
): void {
  const { s } = turn;
  const wasRole = s.role;
  if (term > s.hard.term || leader !== s.leader) {
    s.verified = 0 as LogIndex;
    s.receivedCommit = 0 as LogIndex;
    s.leaderCommit = 0 as LogIndex;
    s.acked = -1;
    s.ackOwed = false;
    failForwardedReads(turn, "the leader changed");
  }
  if (s.role === "leader") endLeadership(turn, reason);
  setTerm(turn, term);
  s.role = "follower";
  s.votes = new Map();
  if (leader !== s.leader && leader !== null) note(turn, "leader_changed", `following ${leader}`);
  s.leader = leader;
  if (wasRole !== "follower") {
    note(turn, wasRole === "leader" ? "became_follower" : "campaign_ended", reason);
    restartElectionTimer(turn);
  }
}

/**
 * RA-12: clears the leader state, and fails the pending requests that can no longer complete now
 * that this node is not the leader.
 */
function endLeadership(turn: Turn, reason: string): void {
  const { s, rules } = turn;
  const { lead } = s;
  s.lead = null;
  s.voterDisks = new Map();
  s.sinceLeader = turn.options.ticks.electionTicks;
  if (lead === null) return;
  const kept: PendingBatch[] = [];
  const unknown: number[] = [];
  for (const batch of s.waiting) {
    const stays = batch.tickets.filter((_, offset) =>
      rules.staysPending((batch.first + offset) as LogIndex, s.hard.commit),
    );
    unknown.push(...batch.tickets.slice(stays.length));
    if (stays.length > 0) kept.push({ ...batch, tickets: stays });
  }
  s.waiting = kept;
  refuse(turn, unknown, "COMMIT_UNKNOWN", `leadership was lost before the commit: ${reason}`);
  const reads = [...(lead.readRound?.readers ?? []), ...lead.queuedReads];
  const tickets = reads.flatMap((reader) => ("ticket" in reader ? [reader.ticket] : []));
  refuse(turn, tickets, "NOT_LEADER", `leadership was lost before the read: ${reason}`);
  if (lead.changeTicket !== null) {
    refuse(turn, [lead.changeTicket], "COMMIT_UNKNOWN", `leadership was lost: ${reason}`);
  }
  const { removalTicket: ticket } = lead;
  if (ticket !== null)
    turn.effects.push({ kind: "done", ticket, index: configIndexOf(s), term: s.hard.term });
  if (lead.transfer !== null && lead.transfer.ticket !== null) {
    turn.effects.push({
      kind: "done",
      ticket: lead.transfer.ticket,
      index: s.hard.commit,
      term: s.hard.term,
      successor: lead.transfer.target,
    });
  }
}

/** Fails the follower reads that are queued or in flight to the leader. */
export function failForwardedReads(turn: Turn, reason: string): void {
  const { s } = turn;
  if (s.forwarded === null && s.queuedForwards.length === 0) return;
  const queued = s.queuedForwards.map(({ ticket }) => ticket);
  refuse(turn, [...(s.forwarded?.tickets ?? []), ...queued], "NO_LEADER", reason);
  s.forwarded = null;
  s.queuedForwards = [];
}

/**
 * RA-22: handles this node's removal from the cluster. It stops campaigning until a leader makes
 * contact, and fails the reads that wait for their read index to be applied.
 */
export function detach(turn: Turn, reason: string): void {
  const { s } = turn;
  s.quiet = true;
  note(turn, "removed", `${reason}; waiting for a leader to make contact`);
  const tickets = s.readyReads.map((read) => read.ticket);
  s.readyReads = [];
  refuse(turn, tickets, "LAGGING", "this node is detached from the cluster");
}

/** HI-14: leaves the old Raft group. The history gate then admits only the recovered side's requests. */
export function onFence(turn: Turn, isFenced: boolean): void {
  const { s } = turn;
  s.fenced = isFenced;
  // A former leader is responsible for the backup until its term ends.
  const mayHaveLed = s.phase !== "starting" && s.hard.votedFor === turn.options.id;
  const term = (s.hard.term + (mayHaveLed ? 1 : 0)) as Term;
  if (isFenced) becomeFollower(turn, term, null, "a recovery has replaced the membership");
}

/** Records a valid message from the current leader (Raft paper, section 5.2). */
export function recordLeaderContact(turn: Turn, from: NodeId, term: Term, commit: LogIndex): void {
  const { s } = turn;
  if (term > s.hard.term || s.role !== "follower" || s.leader !== from) {
    becomeFollower(turn, term, from, `${from} leads`);
  }
  s.leaderCommit = Math.max(s.leaderCommit, commit) as LogIndex;
  s.electionElapsed = 0;
  s.sinceLeader = 0;
  s.suspicion = null;
  s.lastLeader = from;
  s.lastLeaderAt = s.now;
  s.quiet = false;
  if (s.voterDisks.size > 0) s.voterDisks = new Map();
  if (!isBootstrapLog(s)) s.bootstrapAttempts = 0;
}
