import type { LogIndex, NodeId, Position, Term } from "../../base/index.js";
import type { ErrorCode } from "../errors.js";
import type { Entry, HardState } from "../ports/index.js";
import type { Durability, Health } from "../replicator.js";

/**
 * A write as the core sees it: the entry payload and a ticket, the number under which the
 * `TicketBook` keeps the write's callback.
 */
export interface Proposal {
  readonly ticket: number;
  /**
   * The entry kind; a command by default. A `marker` (replica verification point) or a `level`
   * (format upgrade) completes with the result null once it is applied.
   */
  readonly kind?: "marker" | "level" | undefined;
  readonly payload: Uint8Array;
  /** The durability level that this write requires, if it is stronger than the mode's default. */
  readonly durability?: Durability | undefined;
}

/**
 * The inputs common to all cores; each mode adds its own, including `recovered`. Completions such
 * as `persisted` and `applied` report on effects, and carry enough data to be recognized when they
 * are stale.
 */
export type Input =
  | { readonly kind: "propose"; readonly proposals: readonly Proposal[] }
  /** Every `persist` up to `seq` is durable, and so is the log up to `upTo`. */
  | { readonly kind: "persisted"; readonly seq: number; readonly upTo: LogIndex }
  /**
   * The log had no space for the entries of the `persist` effect numbered `seq`, which start at
   * index `from`. The effect's truncation and hard state were accepted, so a `persisted` input
   * still follows.
   */
  | { readonly kind: "persist_refused"; readonly seq: number; readonly from: LogIndex }
  | { readonly kind: "applied"; readonly upTo: Position }
  /** The state machine ran out of space and is now at `position`. */
  | { readonly kind: "apply_refused"; readonly position: Position }
  /** Retry the apply that ran out of space. */
  | { readonly kind: "apply_retry" }
  /** Free disk space fell below the reserve, or rose above it again. */
  | { readonly kind: "disk"; readonly low: boolean }
  | { readonly kind: "stop" };

/**
 * The effects common to all cores; each mode adds its own. The driver executes them in list order.
 * A core emits an effect that depends on a `persist` only after its `persisted` input.
 */
export type Effect =
  /**
   * Truncates the log from `truncateFrom` on, then saves the hard state `hard`, then appends
   * `entries`.
   */
  | {
      readonly kind: "persist";
      readonly seq: number;
      readonly truncateFrom?: LogIndex;
      readonly hard?: HardState;
      readonly entries: readonly Entry[];
    }
  | { readonly kind: "apply"; readonly upTo: LogIndex }
  | {
      readonly kind: "answer";
      readonly ticket: number;
      readonly index: LogIndex;
      readonly term: Term;
      readonly durability: Durability;
    }
  /**
   * The write was applied but cannot be acknowledged yet. The state machine's result is available
   * only while the core handles the `applied` input, so the driver keeps the result until a
   * `settle` or `refuse` effect for this ticket.
   */
  | {
      readonly kind: "hold";
      readonly ticket: number;
      readonly index: LogIndex;
      readonly term: Term;
    }
  | { readonly kind: "settle"; readonly ticket: number; readonly durability: Durability }
  | {
      readonly kind: "refuse";
      readonly tickets: readonly number[];
      readonly code: ErrorCode;
      readonly reason: string;
      /** The suggested next command or setting. */
      readonly hint?: string | undefined;
    }
  | { readonly kind: "note"; readonly event: string; readonly reason: string };

/** The status that every core exposes between steps. */
export interface CoreView {
  readonly role: string;
  readonly state: Health["state"];
  readonly reason: string | null;
  readonly isLeader: boolean;
  /** The leader known to this node. Undefined in standalone mode. */
  readonly leaderId?: NodeId | null;
  /** The leader's commit index as last received; null or missing: no leader is in contact. */
  readonly leaderCommit?: LogIndex | null;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
}

/** Entries that the leader has committed and this node has not applied. */
export function lagOf({ leaderCommit, commitIndex, appliedIndex }: CoreView): number {
  return Math.max(0, Math.max(leaderCommit ?? 0, commitIndex) - appliedIndex);
}

export interface Step<State, E = Effect> {
  readonly state: State;
  readonly effects: readonly E[];
}

/**
 * A mode's protocol as a deterministic function without I/O, clock or external randomness. `I` and
 * `E` are its mode-specific inputs and effects.
 */
export interface Core<State, I, E> {
  readonly initial: State;
  step(state: State, input: Input | I): Step<State, Effect | E>;
  view(state: State): CoreView;
  /** @throws InvariantViolation if the state is inconsistent */
  assertInvariants(state: State): void;
}
