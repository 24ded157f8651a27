import type { LogIndex, NodeId, Position, Term } from "../../base/index.ts";
import type { ErrorCode } from "../errors.ts";
import type { Health } from "../health-types.ts";
import type { Entry, HardState } from "../ports/index.ts";
import type { Durability } from "../replicator.ts";
import type { DiskCheck } from "./disk-conditions.ts";

/**
 * A write as submitted to the core. It consists of the log entry's payload and a ticket: the number
 * by which the write's callback is found later.
 */
export interface Proposal {
  readonly ticket: number;
  /**
   * The kind of log entry; a client command by default. A `marker` entry is a point at which
   * replicas compare their data, and a `level` entry upgrades the cluster's data format. Both
   * complete with the result null once they are applied.
   */
  readonly kind?: "marker" | "level" | undefined;
  readonly payload: Uint8Array;
  /** The durability level that this write requires, if it is stronger than the mode's default. */
  readonly durability?: Durability | undefined;
}

/**
 * The input events common to the cores of all replication modes; each mode adds its own. A core
 * responds to an input with effects: I/O actions that the driver executes. Inputs such as
 * `persisted` and `applied` report that an effect has completed, and carry a sequence number or
 * position so that the core can detect a stale report.
 */
export type Input =
  | { readonly kind: "propose"; readonly proposals: readonly Proposal[] }
  /**
   * All log writes (`persist` effects) with sequence numbers up to `seq` are durable, and so is the
   * log up to index `upTo`.
   */
  | { readonly kind: "persisted"; readonly seq: number; readonly upTo: LogIndex }
  /**
   * The disk had no space for the entries of log write number `seq`, which start at index `from`.
   * The same write's log truncation and hard state (term and vote) were accepted, so a `persisted`
   * input for it still follows.
   */
  | { readonly kind: "persist_refused"; readonly seq: number; readonly from: LogIndex }
  | { readonly kind: "applied"; readonly upTo: Position }
  /** The state machine ran out of disk space and has applied entries only up to `position`. */
  | { readonly kind: "apply_refused"; readonly position: Position }
  /** Retry the apply that ran out of space. */
  | { readonly kind: "apply_retry" }
  /** Free disk space fell below the configured minimum, or rose above it again. */
  | ({ readonly kind: "disk" } & DiskCheck)
  | { readonly kind: "stop" };

/**
 * The effects common to all cores; each mode adds its own. The driver executes them in list order.
 * If an effect requires a log write to be durable, the core emits it only after the `persisted`
 * input for that write.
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
   * only while the core handles the `applied` input, so the driver stores the result until a later
   * effect acknowledges (`settle`) or rejects (`refuse`) the write.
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
      /** A command or setting that the error message suggests to the operator. */
      readonly hint?: string | undefined;
    }
  | { readonly kind: "note"; readonly event: string; readonly reason: string };

/** The status of a core, which can be read between two inputs. */
export interface CoreView {
  readonly role: string;
  readonly state: Health["state"];
  readonly reason: string | null;
  readonly isLeader: boolean;
  /** In a pair: whether this node is primary and may acknowledge writes. */
  readonly authority?: boolean;
  /** The leader known to this node. Undefined in standalone mode. */
  readonly leaderId?: NodeId | null;
  /**
   * The commit index last received from the leader. Null or undefined if this node is not in
   * contact with a leader.
   */
  readonly leaderCommit?: LogIndex | null;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  /** The end of the log, including entries whose `persist` effect has yet to run. */
  readonly lastIndex?: LogIndex;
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

const ABORT_PREFIX = new TextEncoder().encode('{"abort":');

/** Whether the proposal aborts a command. A leader cannot finish applying its log without it. */
export function isAbort({ kind, payload }: Pick<Proposal, "kind" | "payload">): boolean {
  return kind === "marker" && ABORT_PREFIX.every((byte, at) => payload[at] === byte);
}
