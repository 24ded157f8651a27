import type { LogIndex, NodeId, Position, Term } from "../../../base/index.ts";
import type { Effect, Input, Step } from "../../core/effects.ts";
import type { EntriesSent, SendEntries } from "../../core/sending.ts";
import type { HardState } from "../../ports/index.ts";
import type { TermRun } from "../../progress/index.ts";
import type { RaftMessage } from "../messages.ts";
import type { ConfigEntry, Membership, Placement } from "./membership.ts";

/** A membership change requested by an operator. Changes go through the log one at a time. */
export type MemberChange =
  /** Adds a learner. With `voter`, the leader promotes it automatically once it has caught up. */
  | {
      readonly kind: "add";
      readonly id: NodeId;
      readonly address: string;
      readonly voter: boolean;
      readonly placement?: Placement;
    }
  | { readonly kind: "promote"; readonly id: NodeId }
  | { readonly kind: "demote"; readonly id: NodeId }
  | { readonly kind: "remove"; readonly id: NodeId }
  | { readonly kind: "address"; readonly id: NodeId; readonly address: string }
  | { readonly kind: "place"; readonly id: NodeId; readonly placement: Placement };

export type RegionChange =
  | {
      readonly kind: "promote_region";
      readonly region: string;
      /**
       * The commit index and heartbeat round at the time of the command. A member has caught up if
       * it has that entry and has responded to a later round. Default: the current index, any round.
       */
      readonly since?: { readonly index: LogIndex; readonly round: number };
    }
  | { readonly kind: "remove_region"; readonly region: string };

type Shared<Kind extends Input["kind"]> = Extract<Input, { kind: Kind }>;

/** The inputs of the Raft core, a pure state machine. */
export type RaftInput =
  | Shared<
      | "propose"
      | "persisted"
      | "persist_refused"
      | "applied"
      | "apply_refused"
      | "apply_retry"
      | "disk"
      | "stop"
    >
  /**
   * The state found on disk at startup. `terms` holds the run-length encoded terms of the entries
   * after `base`, the last compacted entry. `configs` holds the newest membership at or below
   * `base` and every later `config` entry, in ascending order.
   */
  | {
      readonly kind: "recovered";
      readonly hard: HardState;
      readonly base: Position;
      readonly last: Position;
      readonly applied: Position;
      readonly terms: readonly TermRun[];
      readonly configs: readonly ConfigEntry[];
    }
  /** Every voter of `membership` has reported that the disk named there is empty. */
  | { readonly kind: "bootstrap"; readonly membership: Membership }
  /** This node, which lost acknowledged entries, has durably replaced its disk id. */
  | { readonly kind: "disk_renewed"; readonly disk: string }
  /** Whether this node knows of a forced recovery that its log does not contain. */
  | { readonly kind: "fence"; readonly isFenced: boolean }
  /** One tick of the driver's timer. Late ticks are dropped, so ticks never arrive in bursts. */
  | { readonly kind: "tick" }
  /**
   * The event loop was blocked for too long. Delivered before any other input after the stall, so
   * that no read is served under a lease that expired during it.
   * `missedTicks` is the length of the stall, rounded up; without it, the length is unknown.
   */
  | { readonly kind: "stalled"; readonly missedTicks?: number }
  | { readonly kind: "message"; readonly from: NodeId; readonly body: RaftMessage }
  | EntriesSent
  /** A send to the peer failed, or its connection broke. */
  | { readonly kind: "unreachable"; readonly peer: NodeId }
  /** The connection to the peer is closed, and its host refused a new one. */
  | { readonly kind: "refused"; readonly peer: NodeId }
  /** The transfer started by `send_snapshot` ended. `position` is null if it failed. */
  | {
      readonly kind: "snapshot_sent";
      readonly to: NodeId;
      readonly term: Term;
      readonly position: Position | null;
    }
  /** A complete, verified snapshot is staged. `config` is the membership at its position. */
  | {
      readonly kind: "snapshot_received";
      readonly from: NodeId;
      readonly term: Term;
      readonly position: Position;
      readonly config: ConfigEntry;
    }
  /** The received snapshot is installed: state machine, log base and membership are durable. */
  | { readonly kind: "installed"; readonly position: Position }
  /** The log was compacted up to `base`. */
  | { readonly kind: "compacted"; readonly base: Position }
  | { readonly kind: "read"; readonly ticket: number; readonly level: "LEADER" | "QUORUM" }
  | {
      readonly kind: "change_members";
      readonly ticket: number;
      readonly change: MemberChange | RegionChange;
    }
  /**
   * Transfers leadership to `target`; if null, to the most up-to-date active voter, preferring
   * those with free disk space.
   */
  | { readonly kind: "transfer"; readonly ticket: number; readonly target: NodeId | null }
  /** Steps down by transferring leadership, like `transfer` with a null target. */
  | { readonly kind: "step_down"; readonly ticket: number };

export type RaftNote =
  | "founded"
  | "became_candidate"
  | "became_leader"
  | "leader_ready"
  | "became_follower"
  | "campaign_ended"
  | "leader_changed"
  | "members_changed"
  | "member_wiped"
  | "transfer_started"
  | "transfer_failed"
  | "snapshot_needed"
  | "snapshot_ignored"
  | "removed"
  | "log_lost"
  | "disk_renewed"
  | "tail_replaced"
  | "message_refused"
  | "writes_refused"
  | "writes_resumed"
  | "stopping";

/**
 * The effects of the Raft core. The driver executes them in list order: persist (at most one per
 * step), send, apply, respond.
 */
export type RaftEffect =
  | Extract<Effect, { kind: "persist" | "apply" | "answer" | "refuse" }>
  | { readonly kind: "send"; readonly to: NodeId; readonly body: RaftMessage }
  | SendEntries
  /**
   * Tells the driver to send a snapshot that covers the log at least up to `minIndex`, and then to
   * report `snapshot_sent`.
   */
  | {
      readonly kind: "send_snapshot";
      readonly to: NodeId;
      readonly term: Term;
      readonly minIndex: LogIndex;
    }
  /**
   * Restore the state machine from the received snapshot, then report `installed`. With `keepTail`,
   * the log matches the snapshot and extends past it, so only its prefix is dropped; otherwise the
   * log is reset.
   */
  | {
      readonly kind: "install";
      readonly position: Position;
      readonly config: ConfigEntry;
      readonly keepTail: boolean;
    }
  /** Discard the received snapshot, which is not needed. */
  | { readonly kind: "discard_snapshot"; readonly position: Position }
  /** The state machine has applied the read index `index`, so the read can be served. */
  | { readonly kind: "read_ready"; readonly ticket: number; readonly index: LogIndex }
  /** A membership change, leadership transfer or step-down has completed. */
  | {
      readonly kind: "done";
      readonly ticket: number;
      readonly index: LogIndex;
      readonly term: Term;
      /** The target of the leadership transfer. */
      readonly successor?: NodeId;
    }
  | { readonly kind: "note"; readonly event: RaftNote; readonly reason: string };

export type RaftStep<State> = Step<State, RaftEffect>;
