import { invariant } from "../base/index.ts";

/** The limits of the replication loop. `checkLimits` validates them at startup. */
export interface ReplicationLimits {
  /** Maximum number of pending writes. Further ones fail with `OVERLOADED`. */
  readonly pendingProposalsMax: number;
  /** Maximum total payload of pending writes, in bytes. */
  readonly pendingBytesMax: number;
  /**
   * Once this many messages with writes are in flight from the application's thread to the
   * replication thread, further writes are batched.
   */
  readonly messagesUnderWayMax: number;
  /** Maximum time that a write waits in a batch, in milliseconds. */
  readonly gatherMsMax: number;
  /** A batch is sent when it reaches this many writes. */
  readonly gatheredWritesMax: number;
  /** A batch is sent when its payload reaches this many bytes. */
  readonly gatheredBytesMax: number;
  /**
   * Maximum number of reads waiting for this node to catch up. Further ones fail with `OVERLOADED`.
   */
  readonly pendingReadsMax: number;
  /** Maximum size of one command, in bytes. */
  readonly commandBytesMax: number;
  /**
   * Maximum entries per state machine call. Small enough that the first writes of a large commit
   * are acknowledged while the rest is applied, and large enough to amortize the hop to the writer
   * thread.
   */
  readonly applyBatchEntriesMax: number;
  /** Maximum payload per state machine call, in bytes. */
  readonly applyBatchBytesMax: number;
  /**
   * How long a follower may delay applying entries to batch them, in milliseconds. Applies only
   * while no request waits for them.
   */
  readonly applyGatherMs: number;
  /**
   * Number of entries retained in the log behind the durable applied position, so that a lagging
   * follower can catch up without a snapshot.
   */
  readonly trailingEntries: number;
  /** Minimum number of removable entries that triggers log compaction. */
  readonly compactionThresholdEntries: number;
  /**
   * Size at which a log of large entries is compacted without trailing entries; 0 for never. A bulk
   * load has too few entries to reach the other threshold, and would stay on disk twice.
   */
  readonly bulkLogBytesMax?: number;
  /**
   * Number of entries after which the log starts a new segment; 0 starts one by size only.
   * Compaction removes whole segments, so a smaller value lets it remove more of the entries that a
   * snapshot covers.
   */
  readonly segmentEntries: number;
  /** Writes are refused when the log's volume has fewer free bytes than this. */
  readonly freeBytesMin: number;
  /** Interval of the free space and compaction checks, in milliseconds. */
  readonly housekeepingIntervalMs: number;
  /** Interval between scrubs of all stored data, in milliseconds. */
  readonly scrubIntervalMs: number;
  /** Delay before retrying an apply that ran out of disk space, in milliseconds. */
  readonly applyRetryMs: number;
  /** Maximum time without state machine progress, in milliseconds. 0 disables the limit. */
  readonly applyTimeoutMs: number;
  /** Maximum age of the data that a local read returns, in milliseconds. 0 disables the limit. */
  readonly stalenessMsMax?: number;
  /** Default timeout of a write, in milliseconds. */
  readonly commitTimeoutMs: number;
  /** How long shutdown waits for in-flight writes, in milliseconds. */
  readonly drainTimeoutMs: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_LIMITS: ReplicationLimits = {
  pendingProposalsMax: 10_000,
  pendingBytesMax: 256 * MIB,
  messagesUnderWayMax: 2,
  gatherMsMax: 5,
  gatheredWritesMax: 256,
  gatheredBytesMax: MIB / 4,
  pendingReadsMax: 10_000,
  commandBytesMax: 24 * MIB,
  applyBatchEntriesMax: 512,
  applyBatchBytesMax: MIB / 4,
  applyGatherMs: 50,
  trailingEntries: 10_000,
  compactionThresholdEntries: 10_000,
  bulkLogBytesMax: 0,
  segmentEntries: 0,
  freeBytesMin: 16 * MIB,
  housekeepingIntervalMs: 1_000,
  scrubIntervalMs: 900_000,
  applyRetryMs: 500,
  applyTimeoutMs: 0,
  stalenessMsMax: 0,
  commitTimeoutMs: 5_000,
  drainTimeoutMs: 5_000,
};

export function checkLimits(limits: ReplicationLimits): void {
  for (const [name, value] of Object.entries(limits)) {
    invariant(Number.isSafeInteger(value) && value >= 0, `${name} must be a non-negative integer`);
  }
  invariant(limits.pendingProposalsMax > 0, "pendingProposalsMax must be positive");
  invariant(limits.messagesUnderWayMax > 0, "the limit of in-flight messages must be positive");
  invariant(
    limits.commandBytesMax <= limits.pendingBytesMax,
    "commandBytesMax must not exceed pendingBytesMax",
  );
  invariant(limits.applyBatchEntriesMax > 0, "applyBatchEntriesMax must be positive");
  invariant(limits.commitTimeoutMs > 0, "commitTimeoutMs must be positive");
}
