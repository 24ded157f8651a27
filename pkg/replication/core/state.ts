import { type LogIndex, NO_POSITION, type NodeId, type Term } from "../../base/index.ts";
import type { HardState } from "../ports/index.ts";
import type { LogTerms } from "../progress/index.ts";
import { DISK_OK, type DiskConditions } from "./disk-conditions.ts";
import type { Effect } from "./effects.ts";

/** How far a write has been replicated when it is acknowledged. */
export type Durability = Extract<Effect, { kind: "answer" }>["durability"];

/** A write of entries or hard state that is not yet durable. */
export interface PendingPersist {
  readonly seq: number;
  /** The last log index at the time of the request, lowered by later truncations. */
  readonly last: LogIndex;
  /**
   * True if the request changes the term or vote. Outgoing messages are then held until it is
   * durable.
   */
  readonly promise: boolean;
  /** The time of the request, in timer ticks since startup. */
  readonly at: number;
}

export interface HeldMessage<Message> {
  readonly seq: number;
  readonly to: NodeId;
  readonly body: Message;
}

/** Pending writes of one term. The request `tickets[i]` waits for entry `first + i`. */
export interface PendingBatch {
  readonly first: LogIndex;
  readonly term: Term;
  readonly tickets: readonly number[];
  /**
   * The durability level that each write requested, or null for the default. Undefined in
   * replication modes without per-write durability.
   */
  readonly wants?: readonly (Durability | null)[] | undefined;
}

/** A read for which leadership is confirmed, and which waits for its read index to be applied. */
export interface ReadyRead {
  readonly ticket: number;
  readonly index: LogIndex;
}

/**
 * The log state and pending requests that the Raft and hot standby protocols have in common.
 * Invariants: `applied <= applying <= min(commit, durable)`, `durable <= log.last`, `commit <=
 * log.last`.
 */
export interface LogState<Message = unknown> {
  readonly phase: "starting" | "ready" | "stopping";
  /** The logical clock: the number of timer ticks since startup. */
  readonly now: number;
  readonly hard: HardState;
  readonly log: LogTerms;
  readonly durable: LogIndex;
  readonly persistSeq: number;
  readonly persistedSeq: number;
  readonly persists: readonly PendingPersist[];
  readonly held: readonly HeldMessage<Message>[];
  readonly applying: LogIndex;
  readonly applied: LogIndex;
  /**
   * The highest index ever applied; unlike `applied`, it does not decrease when the state machine
   * rolls back. Writes up to it have been acknowledged.
   */
  readonly answered: LogIndex;
  readonly waiting: readonly PendingBatch[];
  readonly readyReads: readonly ReadyRead[];
  readonly space: DiskConditions;
  /** True if this node's log is missing entries that the node had acknowledged or committed. */
  readonly lost: boolean;
}

const ZERO = 0 as LogIndex;

/** The initial log state, before the log is read from disk at startup. */
export const EMPTY_LOG_STATE: LogState<never> = {
  phase: "starting",
  now: 0,
  hard: { term: 0 as Term, votedFor: null, commit: ZERO, epoch: 0 },
  log: { base: NO_POSITION, runs: [], last: ZERO },
  durable: ZERO,
  persistSeq: 0,
  persistedSeq: 0,
  persists: [],
  held: [],
  applying: ZERO,
  applied: ZERO,
  answered: ZERO,
  waiting: [],
  readyReads: [],
  space: DISK_OK,
  lost: false,
};

/** DR-16: pending writes that wait for nothing but their apply, and the durability that they have. */
export interface Acknowledgeable {
  readonly batches: readonly PendingBatch[];
  readonly durability: Durability;
}
