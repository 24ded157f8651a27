import type { NodeId, Term } from "../../base/index.ts";

/** The arbiter's lease record for one cluster. */
export interface LeaseRecord {
  /** Epoch of the newest lease granted. Increases monotonically from 0. */
  readonly epoch: Term;
  /** Holder of the newest lease, even if it has expired; null before the first grant. */
  readonly holder: NodeId | null;
  /**
   * The in-sync set: the nodes that are up to date enough to be promoted automatically. Always
   * includes the lease holder.
   */
  readonly inSync: readonly NodeId[];
  /**
   * True while the lease is active and other candidates are refused. False after expiry or release.
   */
  readonly held: boolean;
}

/**
 * The arbiter's response. If `ok` is false, the request was refused and nothing changed. `record`
 * is the current lease record.
 */
export interface LeaseResponse {
  readonly ok: boolean;
  readonly record: LeaseRecord;
}

export interface AcquireRequest {
  readonly candidate: NodeId;
  /** The minimum epoch to grant. Must exceed the candidate's current epoch. */
  readonly epoch: Term;
  /** The new in-sync set. The candidate is added to it. */
  readonly inSync: readonly NodeId[];
  readonly ttlMs: number;
  /** Operator override: skips the in-sync check, but never takes another node's active lease. */
  readonly force?: boolean | undefined;
  /**
   * Compare-and-set on the epoch. Without it, a delayed request could overwrite the record of a
   * primary that took over after the candidate's read.
   */
  readonly ifEpoch?: Term | undefined;
  /**
   * Compare-and-set on the in-sync set, ignoring order. A standby may have joined the set since the
   * candidate read it, and may be the only node with the latest acknowledged writes. Without this
   * check the candidate could take over and lose those writes.
   */
  readonly ifInSync?: readonly NodeId[] | undefined;
}

export interface RenewRequest {
  readonly holder: NodeId;
  readonly epoch: Term;
  readonly ttlMs: number;
}

export interface InSyncRequest {
  readonly holder: NodeId;
  readonly epoch: Term;
  /** The new in-sync set. The holder is added to it. */
  readonly inSync: readonly NodeId[];
}

export interface ReleaseRequest {
  readonly holder: NodeId;
  readonly epoch: Term;
}

/**
 * A lease service that decides which node is primary. It keeps one linearizable record, which is
 * durable before each response. The arbiter measures the TTL on its monotonic clock from when it
 * receives the request. The holder measures it from when it sent the request, so the holder's lease
 * always expires first.
 *
 * Concurrent calls are unordered. Every method rejects with an `ArbiterError`.
 */
export interface Arbiter {
  /**
   * Acquires the lease under a new epoch, greater than the record's and at least the requested one.
   * The current holder may reacquire it and gets a newer epoch. The request is refused if:
   * - another node's lease is active;
   * - the candidate is not in the in-sync set, unless `force` is set or this is the first grant;
   * - `ifEpoch` or `ifInSync` does not match, even with `force`.
   */
  acquire(request: AcquireRequest): Promise<LeaseResponse>;
  /**
   * Extends the lease of exactly this epoch. An expired lease can be renewed unless it was released
   * or another node has acquired one.
   */
  renew(request: RenewRequest): Promise<LeaseResponse>;
  /**
   * Replaces the in-sync set. The holder of the newest epoch may do so until it releases the lease,
   * even after expiry. Does not extend the lease.
   */
  recordInSync(request: InSyncRequest): Promise<LeaseResponse>;
  /**
   * Ends the lease. Also succeeds if the lease of this epoch has expired or was already released.
   */
  release(request: ReleaseRequest): Promise<LeaseResponse>;
  read(): Promise<LeaseRecord>;
  /**
   * Tests that the arbiter would accept a new connection and a write of this node, and returns the
   * record. It changes neither the record nor the lease.
   */
  rehearse?(): Promise<LeaseRecord>;
  /** Whether `rehearse` is a large share of the arbiter's work, and should run less often. */
  readonly isRehearsalCostly?: boolean;
  /**
   * Calls back with the initial record and then on each change. Best effort: changes may be skipped
   * or delayed, so callers must still poll.
   * @param onRead - called after each read of the record, with the cause if it failed
   * @returns an idempotent function that ends the watch
   */
  watch(onChange: (record: LeaseRecord) => void, onRead?: (error?: string) => void): () => void;
  /** Closes watches and connections without releasing the lease. Idempotent. */
  close(): Promise<void>;
}

export const ARBITER_ERROR_CODES = ["UNREACHABLE", "REFUSED", "INVALID", "CLOSED", "NONE"] as const;
export type ArbiterErrorCode = (typeof ARBITER_ERROR_CODES)[number];

/**
 * - `UNREACHABLE`: no response; the request may or may not have taken effect.
 * - `REFUSED`: the arbiter rejected the caller (password, secret or cluster limit); no effect.
 * - `INVALID`: the request or the response is malformed.
 * - `CLOSED`: called after `close`.
 * - `NONE`: no arbiter is configured.
 */
export class ArbiterError extends Error {
  readonly code: ArbiterErrorCode;
  override readonly name = "ArbiterError";
  constructor(code: ArbiterErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
