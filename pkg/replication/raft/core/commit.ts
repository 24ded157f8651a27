import type { LogIndex } from "../../../base/index.ts";
import { applyUpTo, markApplied, releaseReads, retryApply } from "../../core/applying.ts";
import type { PendingBatch } from "../../core/state.ts";
import { termAt } from "../../progress/index.ts";
import type { RaftInput } from "./effects.ts";
import { reachedByQuorum } from "./leader-quorum.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;

/**
 * RA-9: advances the commit index to the last entry that is durable on a quorum, if that entry is
 * of the current term. Entries of earlier terms are committed only indirectly (Raft paper, section
 * 5.4.2).
 */
export function advanceCommit(turn: Turn): void {
  const { s, rules } = turn;
  if (s.lead === null) return;
  const own = rules.ownMatch(s.durable, s.log.last);
  const reached = reachedByQuorum(turn, own, (peer) => peer.progress.match);
  if (reached <= s.hard.commit) return;
  const index = reached as LogIndex;
  if (!rules.commitsByCounting(termAt(s.log, index), s.hard.term)) return;
  setCommit(turn, index);
}

export function setCommit(turn: Turn, index: LogIndex): void {
  const { term, votedFor, commit, epoch } = turn.s.hard;
  if (index <= commit) return;
  turn.s.hard = { term, votedFor, commit: index, epoch };
  applyCommitted(turn);
}

/** RA-11: applies committed, durable entries, except during a snapshot install. */
export function applyCommitted(turn: Turn): void {
  if (turn.s.installing === null) applyUpTo(turn, applicableIndex(turn));
}

export function onApplyRetry(turn: Turn): void {
  if (turn.s.installing === null) retryApply(turn, applicableIndex(turn));
}

function applicableIndex({ s, rules }: Turn): LogIndex {
  return rules.mayApply(s.hard.commit, s.durable) as LogIndex;
}

/** RA-12: acknowledges each write once, after it is applied locally, with the term of its entry. */
export function onApplied(turn: Turn, input: Of<"applied">): void {
  markApplied(turn, input.upTo.index, (batch, offset) => acknowledgeWrite(turn, batch, offset));
  releaseReadyReads(turn);
  applyCommitted(turn);
}

function acknowledgeWrite(
  turn: Turn,
  { first, term, tickets }: PendingBatch,
  offset: number,
): void {
  turn.effects.push({
    kind: "answer",
    ticket: tickets[offset] as number,
    index: (first + offset) as LogIndex,
    term,
    durability: "quorum",
  });
}

/**
 * RA-16: releases the reads for which leadership has been confirmed and whose read index has been
 * applied.
 */
export function releaseReadyReads(turn: Turn): void {
  if (turn.s.readyReads.length > 0) releaseReads(turn, turn.rules.hasReached);
}
