import { invariant, type LogIndex, type Position, type Term } from "../../base/index.ts";
import type { Entry, EntryKind, HardState } from "../ports/index.ts";
import { appended, lastPosition, type TermRun, truncated } from "../progress/index.ts";
import { setDiskConditions } from "./applying.ts";
import { FULL } from "./disk-conditions.ts";
import type { Proposal } from "./effects.ts";
import type { PendingBatch } from "./state.ts";
import { type LogTurn, refuse } from "./turn.ts";

/**
 * The log state found on disk at startup. `terms` holds the run-length encoded terms of the entries
 * after `base`, the last compacted entry.
 */
export interface RecoveredLog {
  readonly hard: HardState;
  readonly base: Position;
  readonly last: Position;
  readonly applied: Position;
  readonly terms: readonly TermRun[];
}

/**
 * Loads the recovered state, and requests an fsync so that the state is durable before any message
 * is sent.
 * @returns false if the log ends before the persisted commit index
 */
export function recoverLog(turn: LogTurn, input: RecoveredLog): boolean {
  const { s } = turn;
  invariant(s.phase === "starting" && s.persistSeq === 0, "recovery must run exactly once");
  const { hard, base, last, applied } = input;
  s.log = { base, runs: input.terms, last: last.index };
  invariant(lastPosition(s.log).term === last.term, "the term runs must match the log");
  const term = Math.max(hard.term, last.term) as Term;
  const commit = Math.max(Math.min(hard.commit, last.index), applied.index, base.index);
  const votedFor = term > hard.term ? null : hard.votedFor;
  s.hard = { ...hard, term, votedFor, commit: commit as LogIndex };
  s.durable = applied.index;
  s.applied = applied.index;
  s.applying = applied.index;
  s.answered = applied.index;
  s.lost = hard.commit > last.index;
  turn.persist.promise = true;
  return !s.lost;
}

/** Appends entries in the leader's current term and returns the index of the first. */
export function appendOwn(
  turn: LogTurn,
  items: readonly { readonly kind?: EntryKind | undefined; readonly payload: Uint8Array }[],
): LogIndex {
  const first = turn.s.log.last + 1;
  const term = turn.s.hard.term;
  const entries = items.map(({ kind = "command", payload }, offset) => ({
    index: (first + offset) as LogIndex,
    term,
    kind,
    payload,
  }));
  appendEntries(turn, entries);
  return first as LogIndex;
}

export function appendEntries({ s, persist }: LogTurn, entries: readonly Entry[]): void {
  let from = 0;
  entries.forEach(({ index, term }, at) => {
    invariant(index === s.log.last + at - from + 1, "entry indexes must be consecutive");
    if (term === entries[at + 1]?.term) return;
    s.log = appended(s.log, term, at + 1 - from);
    from = at + 1;
  });
  persist.entries = persist.entries.length === 0 ? entries : [...persist.entries, ...entries];
}

/**
 * Removes the entries at index `from` and above from the in-memory log state. Pending disk writes
 * no longer count those entries as durable when they complete.
 */
export function truncateState({ s }: Pick<LogTurn, "s">, from: LogIndex): void {
  const end = (from - 1) as LogIndex;
  s.log = truncated(s.log, from);
  s.durable = Math.min(s.durable, end) as LogIndex;
  s.persists = s.persists.map((pending) =>
    pending.last > end ? { ...pending, last: end } : pending,
  );
}

/** Truncates the log from `from` on, in memory and on disk. */
export function truncateLog(turn: LogTurn, from: LogIndex): void {
  const { s, persist } = turn;
  invariant(from > s.hard.commit, "committed entries must not be truncated");
  truncateState(turn, from);
  persist.cutFrom = persist.cutFrom === null || from < persist.cutFrom ? from : persist.cutFrom;
}

/**
 * Marks pending disk writes of the log as durable. The writes are numbered in order, and `seq` is
 * the last one that completed. Returns false if `seq` was already handled.
 */
export function markPersisted({ s }: Pick<LogTurn, "s">, seq: number): boolean {
  if (seq <= s.persistedSeq) return false;
  invariant(seq <= s.persistSeq, "only a requested persist can complete");
  s.persistedSeq = seq;
  const done = s.persists.findLast((pending) => pending.seq <= seq);
  s.persists = s.persists.filter((pending) => pending.seq > seq);
  if (done !== undefined) s.durable = Math.max(s.durable, done.last) as LogIndex;
  return true;
}

/**
 * Handles a full log disk: removes the entries at index `from` and above, which could not be
 * stored, and rejects the client writes that wait for them.
 */
export function refuseTail(turn: LogTurn, from: LogIndex): void {
  const { s } = turn;
  invariant(from > s.durable && from > s.hard.commit, "durable entries are never refused");
  truncateState(turn, from);
  for (const { first, tickets } of s.waiting) {
    if (first >= from) refuse(turn, tickets, "OVERLOADED", FULL);
  }
  s.waiting = s.waiting.filter(({ first }) => first < from);
  setDiskConditions(turn, { ...s.space, logFull: true });
}

/** Appends writes to the log and registers them as pending. */
export function logWrites(
  turn: LogTurn,
  proposals: readonly Proposal[],
  wants?: PendingBatch["wants"],
): void {
  const { s } = turn;
  const tickets = proposals.map((proposal) => proposal.ticket);
  const first = appendOwn(turn, proposals);
  s.waiting = [...s.waiting, { first, term: s.hard.term, tickets, wants }];
}
