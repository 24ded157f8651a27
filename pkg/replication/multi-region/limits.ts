/** Limits and timeouts of cross-region streams. Times are in milliseconds. */
export const REGION_STREAM_LIMITS = {
  /** Maximum changes per message, unless the configured batch size is larger. */
  messageChanges: 256,
  messageCharsMax: 1_048_576,
  /** Maximum messages in flight to a region, and proposals in flight from a region. */
  window: 8,
  /**
   * Timeout of a request to another region. Covers a round trip on the slowest supported link (2.5
   * s each way) plus a remote commit.
   */
  callMsMax: 10_000,
  backoffMs: 100,
  backoffMsMax: 500,
  /**
   * How long to wait for a receiver to get a missing causal dependency from the region that wrote
   * it, before this region relays it.
   */
  relayMs: 5_000,
  /** Minimum interval between messages that carry a version vector but no changes. */
  reportMs: 1_000,
  /** Maximum number of write batches that may wait for another region's acknowledgement. */
  waitsMax: 4_096,
} as const;
