/** Limits and timeouts of cross-region streams. Times are in milliseconds. */
export const REGION_STREAM_LIMITS = {
  /** Maximum changes per message, unless the configured batch size is larger. */
  messageChanges: 500,
  messageCharsMax: 1_048_576,
  /**
   * Maximum number of unacknowledged messages to one region, and of messages from one region
   * that wait to be applied.
   */
  window: 8,
  /**
   * Timeout of a request to another region. Covers a round trip on the slowest supported link (2.5
   * s each way) plus a remote commit.
   */
  callMsMax: 10_000,
  /** A received message that is not fully proposed after this time is returned to its sender. */
  queuedMsMax: 5_000,
  /** The approximate number of entities in one log entry of received changes. */
  batchWeight: 512,
  /** For this long after a local request, only one such batch is in the log and not yet applied. */
  localRequestMs: 1_000,
  backoffMs: 100,
  backoffMsMax: 500,
  /** See `RegionCoreOptions.relayTicks`. */
  relayMs: 5_000,
  /** Minimum interval between messages that carry a version vector but no changes. */
  reportMs: 1_000,
  /** Maximum number of write batches that may wait for another region's acknowledgement. */
  waitsMax: 4_096,
  /** How long the first writes after a start wait for the reports of the other regions. */
  firstContactMs: 1_000,
  recoveryRetryMs: 200,
  /** The time in which followers learn of a copy, and stop serving reads, before it begins. */
  copyNoticeMs: 1_200,
  /** The minimum time for which the retention limit is suspended after a region's merge or copy. */
  mergeHoldMs: 10_000,
  /** How long the transfer for a merge waits for an unreachable source before it starts again. */
  mergeResumeMs: 30_000,
  /** One request of that transfer compares this many pages, or ends once this many entities differ. */
  deltaPagesMax: 32,
  deltaEntitiesMax: 256,
  /** The pages of entities that one periodic round compares with each region. */
  verifyPages: 20,
  /** A page ends at this many keys, or after this time on a busy store. */
  verifyPageKeys: 256,
  verifyPageMsMax: 1_000,
  /** The keys of a page that the store reads between two batches of writes. */
  verifySliceKeys: 16,
  /** A comparison stops after this many differences. */
  differencesMax: 1_000,
  /** How long the examination of a difference waits for the other region to catch up. */
  catchUpMs: 2_000,
  /** The size at which a repair takes no more entities. */
  repairBytesMax: 4 * 1_048_576,
} as const;
