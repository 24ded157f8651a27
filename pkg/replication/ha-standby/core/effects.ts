import type { LogIndex, NodeId, Position, Term } from "../../../base/index.ts";
import type { Effect, Input, Proposal, Step } from "../../core/effects.ts";
import type { EntriesSent, SendEntries } from "../../core/sending.ts";
import type { HardState, LeaseRecord } from "../../ports/index.ts";
import type { TermRun } from "../../progress/index.ts";
import type { HaMessage } from "../messages.ts";

type Durability = Extract<Effect, { kind: "answer" }>["durability"];
type Shared<Kind extends Input["kind"]> = Extract<Input, { kind: Kind }>;

/**
 * The result of request `id` to the arbiter. `answer` is null if the call failed with an unknown
 * outcome.
 */
export interface ArbiterOutcome {
  readonly kind: "arbiter";
  readonly id: number;
  readonly answer: { readonly ok: boolean; readonly record: LeaseRecord } | null;
  /** The arbiter's error, if it has rejected the request without considering the lease. */
  readonly refusal?: string | undefined;
}

/**
 * Inputs of the core, the pure state machine of the hot standby protocol. The driver supplies them,
 * and performs the I/O that the core requests as effects.
 */
export type HaInput =
  | Shared<
      | "persisted"
      | "persist_refused"
      | "applied"
      | "apply_refused"
      | "apply_retry"
      | "disk"
      | "stop"
    >
  | { readonly kind: "propose"; readonly proposals: readonly Proposal[] }
  /**
   * The durable state at startup. `base` is the last compacted log position, and `terms` lists the
   * first log index of each term after it.
   */
  | {
      readonly kind: "recovered";
      readonly hard: HardState;
      readonly base: Position;
      readonly last: Position;
      readonly applied: Position;
      readonly terms: readonly TermRun[];
    }
  /**
   * One timer tick. Ticks that elapsed while the process was busy are delivered together. Ticks
   * that elapsed during an event loop stall are dropped.
   */
  | { readonly kind: "tick" }
  /**
   * The event loop stalled for longer than the configured threshold. Delivered before any other
   * input after the stall.
   * `missedTicks` is the length of the stall, rounded up; without it, the length is unknown.
   */
  | { readonly kind: "stalled"; readonly missedTicks?: number }
  | { readonly kind: "message"; readonly from: NodeId; readonly body: HaMessage }
  | EntriesSent
  /**
   * The driver's response to an `echo` effect, which the core emits after a log append. A failed
   * append is reported before this input, so its arrival without a failure confirms the append.
   */
  | { readonly kind: "echoed"; readonly seq: number }
  /** A message to the peer could not be sent, or its connection broke. */
  | { readonly kind: "unreachable"; readonly peer: NodeId }
  /** The peer's host refused the connection, so the peer's process is down. */
  | { readonly kind: "gone"; readonly peer: NodeId }
  /** This log has forked from the peer's, and holds no write that the peer lacks. */
  | { readonly kind: "superseded"; readonly peer: NodeId }
  | ArbiterOutcome
  /** A lease record from watching or polling the arbiter. It may be stale, so it is only a hint. */
  | { readonly kind: "lease_seen"; readonly record: LeaseRecord }
  /**
   * The `salvage` effect is complete: the entries that diverge from the primary's log are durable
   * in a separate file and may be truncated.
   */
  | { readonly kind: "salvaged"; readonly id: number }
  /** A complete, verified snapshot that `from` took in `epoch` is ready to install. */
  | {
      readonly kind: "copy_received";
      readonly from: NodeId;
      readonly epoch: Term;
      readonly position: Position;
    }
  /** The snapshot transfer from the primary, which the core had requested, failed. */
  | { readonly kind: "copy_failed"; readonly from: NodeId; readonly epoch: Term }
  /** The snapshot install is complete: the restored state machine and the reset log are durable. */
  | { readonly kind: "installed"; readonly position: Position }
  /** The log was compacted up to `base`. */
  | { readonly kind: "compacted"; readonly base: Position }
  /** A linearizable read. Only a primary that cannot have been replaced serves it. */
  | { readonly kind: "read"; readonly ticket: number }
  /**
   * An operator promotes this node. `force` accepts the loss of writes that the node lacks.
   * `othersStopped` is the operator's assertion that no other node is running.
   */
  | {
      readonly kind: "promote";
      readonly ticket: number;
      readonly force: boolean;
      readonly othersStopped: boolean;
    }
  /** The sync in flight has not returned in time (DR-20). */
  | { readonly kind: "sync_overdue" }
  /** An operator pauses or resumes automatic failover. */
  | { readonly kind: "pause"; readonly on: boolean }
  /** An operator requests a switchover to `target`, or to the best standby if it is null. */
  | {
      readonly kind: "switchover";
      readonly ticket: number;
      readonly target: NodeId | null;
      /**
       * Set if the primary cannot apply entries. The switchover then waits only until the standby
       * has the whole log, and no longer for the primary to apply its own log.
       */
      readonly isApplyStalled?: true;
    };

export type HaNote =
  | "became_primary"
  | "primary_ready"
  | "became_standby"
  | "stage_changed"
  | "primary_lost"
  | "primary_back"
  | "claim_started"
  | "claim_failed"
  | "fenced"
  | "lease_lost"
  | "authority_lost"
  | "authority_back"
  | "standby_in_sync"
  | "standby_out_of_sync"
  | "standby_wiped"
  | "degraded"
  | "switchover_started"
  | "switchover_failed"
  | "tail_salvaged"
  | "tail_dropped"
  | "full_sync_needed"
  | "full_sync_done"
  | "copy_ignored"
  | "message_refused"
  | "log_lost"
  | "split_brain_possible"
  | "writes_refused"
  | "writes_resumed"
  | "stopping";

/** A request to the arbiter. Its result returns as an `arbiter` input with the same id. */
export type ArbiterRequest =
  | { readonly op: "read" }
  | {
      readonly op: "acquire";
      readonly epoch: Term;
      /** Compare-and-swap: the request is refused unless the lease record still has this epoch. */
      readonly ifEpoch: Term;
      /**
       * Compare-and-swap: the request is refused unless the lease record still lists exactly these
       * nodes as in sync.
       */
      readonly ifInSync?: readonly NodeId[] | undefined;
      readonly inSync: readonly NodeId[];
      readonly force: boolean;
    }
  | { readonly op: "renew"; readonly epoch: Term }
  | { readonly op: "record"; readonly epoch: Term; readonly inSync: readonly NodeId[] }
  | { readonly op: "release"; readonly epoch: Term };

/**
 * The actions that the core requests from the driver, which performs them in list order. Each step
 * lists its log write (`persist`, at most one) first, then outgoing messages, then all others.
 */
export type HaEffect =
  | Extract<Effect, { kind: "persist" | "apply" | "answer" | "refuse" }>
  | { readonly kind: "send"; readonly to: NodeId; readonly body: HaMessage }
  | SendEntries
  /**
   * A barrier that lets the core confirm a log append. The driver first reports any failure to
   * append this step's entries, then delivers an `echoed` input with the same `seq`.
   */
  | { readonly kind: "echo"; readonly seq: number }
  /**
   * Call the arbiter and feed back at most one `arbiter` input per id. `release` needs no response.
   */
  | { readonly kind: "ask_arbiter"; readonly id: number; readonly request: ArbiterRequest }
  /**
   * Save the divergent log entries `from` to `upTo` in a new salvage file, from which an operator
   * can replay them. Sync the file, then feed back `salvaged`; the entries are truncated
   * afterwards. If `state` is set, the log may lack some divergent writes, so a snapshot of the
   * state machine is saved too, unless the primary's history has the compacted entries.
   */
  | {
      readonly kind: "salvage";
      readonly id: number;
      readonly from: LogIndex;
      readonly upTo: LogIndex;
      readonly state: boolean;
      readonly epoch: Term;
      readonly primary: NodeId;
    }
  /**
   * Fetch a snapshot from the primary at or after `minIndex`, then feed back `copy_received` or
   * `copy_failed`.
   */
  | {
      readonly kind: "full_sync";
      readonly from: NodeId;
      readonly epoch: Term;
      readonly minIndex: LogIndex;
    }
  /**
   * Restore the state machine from the snapshot, reset the log to its position, then feed back
   * `installed`.
   */
  | { readonly kind: "install"; readonly position: Position }
  | { readonly kind: "discard_copy"; readonly position: Position }
  /**
   * The write is applied but cannot be acknowledged yet. The driver must keep its result until a
   * later effect acknowledges the write (`settle`) or fails it (`refuse`). By default, the driver
   * discards a result once it has reported the write as applied.
   */
  | {
      readonly kind: "hold";
      readonly ticket: number;
      readonly index: LogIndex;
      readonly term: Term;
    }
  /** Acknowledge a write whose result was kept by `hold`. */
  | { readonly kind: "settle"; readonly ticket: number; readonly durability: Durability }
  /** The state machine has applied `index`, so the read may be served locally. */
  | { readonly kind: "read_ready"; readonly ticket: number; readonly index: LogIndex }
  /** An admin command has completed. */
  | {
      readonly kind: "done";
      readonly ticket: number;
      readonly index: LogIndex;
      readonly term: Term;
      /** The command was a no-op: the node already had the requested role. */
      readonly already?: true;
      /** The standby that was asked to take over. */
      readonly successor?: NodeId;
    }
  | { readonly kind: "note"; readonly event: HaNote; readonly reason: string };

export type HaStep<State> = Step<State, HaEffect>;
