import type { LogIndex, NodeId, Position, Term } from "../../base/index.ts";
import type { SendEntries } from "../core/sending.ts";
import type { Entry } from "../ports/index.ts";

/**
 * Messages between a primary and its standbys. They are plain data; the transport supplies the
 * sender's id. Any message may be lost, duplicated, delayed or reordered. `epoch` is the sender's
 * newest epoch, which is also its log term. `disk` is the sender's disk id, generated with its data
 * directory.
 */
export type HaMessage =
  | HaHeartbeat
  | HaHeartbeatResponse
  | WalBatch
  | WalAck
  | PositionQuery
  | PositionAnswer
  | Fence
  | FenceResponse
  | Promote
  | PromoteResponse;

/**
 * The first index of each epoch in the newest part of a log. `base` is the position just before
 * that part.
 */
export interface EpochTable {
  readonly base: Position;
  readonly runs: readonly { readonly first: LogIndex; readonly term: Term }[];
  readonly last: LogIndex;
}

/**
 * The heartbeat that the primary sends to each standby at least every `heartbeatTicks`. `at` is the
 * send time in the primary's timer ticks. The standby echoes `at` and thereby promises not to seek
 * promotion for a limited period, counted from that time.
 * The wire format extends that of NornicDB, a separate database. This is its message type 7:
 * `last.index` is sent as `WALPosition`, and the other fields in the extension field `x`.
 */
export interface HaHeartbeat {
  readonly kind: "heartbeat";
  readonly epoch: Term;
  readonly at: number;
  readonly round: number;
  readonly last: Position;
  readonly commit: LogIndex;
  /**
   * True if the primary may acknowledge writes: it holds the lease, or its standbys have promised
   * not to seek promotion.
   */
  readonly authority: boolean;
  /**
   * The primary lists the receiving standby as in sync. Valid only if the standby's disk id equals
   * `disk`.
   */
  readonly inSync: boolean;
  /** The standby's disk id as last seen by the primary; null before its first response. */
  readonly disk: string | null;
  /**
   * Lets the standby find where its log diverges. Sent until the standby reports that its log is a
   * prefix of the primary's.
   */
  readonly table: EpochTable | null;
  /** The primary's lease TTL, which the promise must cover. */
  readonly promiseMs?: number;
}

/**
 * A standby's response to a heartbeat (message type 8; `durable` is sent as `WALPosition`). An
 * `epoch` above the heartbeat's makes the primary step down.
 */
export interface HaHeartbeatResponse {
  readonly kind: "heartbeat_response";
  readonly epoch: Term;
  readonly at: number;
  readonly round: number;
  readonly disk: string;
  /** True if the standby's log up to index `received` is known to be a prefix of the primary's. */
  readonly aligned: boolean;
  readonly received: LogIndex;
  readonly durable: LogIndex;
  readonly applied: LogIndex;
  /**
   * The standby promises not to become primary for one lease TTL. Only these promises let a primary
   * accept writes while the external lease service is unreachable.
   */
  readonly leasePromise: boolean;
  /** The standby is out of disk space, so it is a poor switchover target. */
  readonly diskFull?: true;
  /** A sync of the standby's log is overdue, so writes should not wait for it. */
  readonly syncOverdue?: true;
  /** The sender is shutting down. */
  readonly stopping?: true;
  /** How long the sender's state machine has kept work waiting. Omitted if 0. */
  readonly applyDelayMs?: number;
  /** Why the sender could not serve clients if it took over. */
  readonly unready?: string;
}

/**
 * Log entries for a standby (message type 5); `entries[i].index === prev.index + 1 + i`. The epoch
 * and `prev` are sent in the extension field `x`.
 */
export interface WalBatch {
  readonly kind: "wal_batch";
  readonly epoch: Term;
  readonly prev: Position;
  readonly entries: readonly Entry[];
  readonly commit: LogIndex;
  /** HB-53: nothing waits for the standby's sync, and another batch is likely to follow. */
  readonly mayDelayAck?: true;
}

export function toWalBatch(effect: SendEntries, entries: readonly Entry[]): WalBatch {
  const { term: epoch, prev, commit } = effect;
  return { kind: "wal_batch", epoch, prev, entries, commit };
}

/**
 * A standby's acknowledgement of a `WalBatch` (message type 6). Carries the standby's current
 * received and durable indexes (`ReceivedPosition` and `AckedPosition` on the wire), even if the
 * batch was rejected. `gapAt` is the `prev.index` of a batch that would have left a gap in the log.
 */
export interface WalAck {
  readonly kind: "wal_ack";
  readonly epoch: Term;
  readonly disk: string;
  readonly aligned: boolean;
  readonly received: LogIndex;
  readonly durable: LogIndex;
  readonly gapAt: LogIndex | null;
}

/**
 * An extension of NornicDB's protocol. Requests a node's log position without side effects. The
 * response echoes `id`.
 */
export interface PositionQuery {
  readonly kind: "position_query";
  readonly epoch: Term;
  readonly id: number;
}

/** The response to a `PositionQuery`. */
export interface PositionAnswer {
  readonly kind: "position_answer";
  readonly epoch: Term;
  readonly id: number;
  readonly disk: string;
  /** The last durable entry. */
  readonly last: Position;
  /**
   * The current primary as the responder knows it: the responder itself, or a primary that it has
   * heard from within one failover timeout.
   */
  readonly primary: NodeId | null;
  /** The commit index. */
  readonly commit?: LogIndex;
  /** HI-10: the responder has given up its log, which holds no write that the asking node lacks. */
  readonly superseded?: true;
}

/**
 * Message type 9. Makes the receiver reject all epochs below `epoch`, because `candidate` intends
 * to lead that epoch or a later one. Refused unless `epoch` is above the receiver's.
 */
export interface Fence {
  readonly kind: "fence";
  readonly epoch: Term;
  readonly candidate: NodeId;
  readonly reason: string;
}

/**
 * The response to a `Fence` (message type 10), sent only after the responder's epoch is durable. An
 * `epoch` above the request's means refusal.
 */
export interface FenceResponse {
  readonly kind: "fence_response";
  readonly epoch: Term;
  readonly forEpoch: Term;
  readonly fenced: boolean;
  readonly disk: string;
  readonly last: Position;
}

/**
 * Message type 11. In a switchover, the primary has stepped down with its log ending at `last`, and
 * requests that this standby take over.
 */
export interface Promote {
  readonly kind: "promote";
  readonly epoch: Term;
  readonly last: Position;
  readonly reason: string;
}

/** Message type 12, the response to `Promote`. */
export interface PromoteResponse {
  readonly kind: "promote_response";
  readonly epoch: Term;
  readonly forEpoch: Term;
  readonly ready: boolean;
  readonly reason: string;
}
