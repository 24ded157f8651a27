import { invariant, type LogIndex, type NodeId, type Term } from "../../../base/index.ts";
import { appendEntries } from "../../core/log.ts";
import type * as core from "../../core/turn.ts";
import type { Entry } from "../../ports/index.ts";
import type { RaftMessage } from "../messages.ts";
import type { RaftEffect, RaftNote } from "./effects.ts";
import { decodeMembership, encodeMembership, type Membership, NO_MEMBERS } from "./membership.ts";
import type { RaftOptions } from "./options.ts";
import type { Rules } from "./rules.ts";
import type { RaftState } from "./state.ts";

/**
 * The Raft types (state, messages, effects) that instantiate the generic protocol code shared with
 * primary/standby replication.
 */
export interface Raft {
  readonly state: RaftState;
  readonly message: RaftMessage;
  readonly effect: RaftEffect;
  readonly note: RaftNote;
  readonly options: RaftOptions;
  readonly rules: Rules;
}

export type CoreDeps = core.SharedCoreDeps<Raft>;
export type Turn = core.Turn<Raft>;

/** The current configuration: the newest in the log, committed or not. */
export function membershipOf(state: RaftState): Membership {
  return state.configs.at(-1)?.membership ?? NO_MEMBERS;
}

export function configIndexOf(state: RaftState): LogIndex {
  return state.configs.at(-1)?.index ?? (0 as LogIndex);
}

export function committedConfig(state: RaftState) {
  return state.configs.findLast((config) => config.index <= state.hard.commit);
}

/** True if the log is empty or holds only the bootstrap entry. */
export function isBootstrapLog(state: RaftState): boolean {
  return state.log.last <= 1 && state.log.base.index === 0;
}

/** Returns an integer from 0 to `bound - 1`, using the 32-bit xorshift generator in the state. */
export function randomBelow(turn: Turn, bound: number): number {
  let x = turn.s.random;
  x ^= x << 13;
  x ^= x >>> 17;
  x ^= x << 5;
  turn.s.random = x >>> 0 || 1;
  return turn.s.random % bound;
}

/** RA-1, RA-4: raises the term and clears the vote. */
export function setTerm(turn: Turn, term: Term): void {
  const { hard } = turn.s;
  const grew = term > hard.term;
  const votedFor = turn.rules.voteAfter(hard.votedFor, grew);
  if (!grew && votedFor === hard.votedFor) return;
  turn.s.hard = { ...hard, term, votedFor };
  turn.persist.promise = true;
}

export function setVote(turn: Turn, votedFor: NodeId): void {
  if (turn.s.hard.votedFor === votedFor) return;
  turn.s.hard = { ...turn.s.hard, votedFor };
  turn.persist.promise = true;
}

/**
 * Appends entries. A configuration takes effect as soon as it is appended (Raft paper, section 6).
 */
export function appendAll(turn: Turn, entries: readonly Entry[]): void {
  appendEntries(turn, entries);
  for (const { kind, index, payload } of entries) {
    if (kind !== "config") continue;
    const membership = decodeMembership(payload);
    invariant(membership !== undefined, "a configuration entry must be decodable");
    turn.s.configs = [...turn.s.configs, { index, membership }];
  }
}

/** Appends a configuration entry in the current term. */
export function appendMembership(turn: Turn, membership: Membership): void {
  const { log, hard } = turn.s;
  const index = (log.last + 1) as LogIndex;
  const payload = encodeMembership(membership);
  appendAll(turn, [{ index, term: hard.term, kind: "config", payload }]);
}
