export const MEMORY_LIMITS = {
  /** A request or response of at most this size never waits for memory. */
  smallBytes: 64 * 1024,
  /** A smaller request counts as large if it has more lists and maps than this. */
  smallContainers: 4_096,
  /** A transfer of at most this size does not queue behind larger ones. */
  mediumBytes: 1024 * 1024,
  /** How long a request waits for memory before it gets `OVERLOADED`. */
  waitMs: 20_000,
  /** A slow upload loses its reservation after this long, so that others do not time out. */
  transferMs: 10_000,
  /** The same for a request that waits for a lock, or that its client does not complete. */
  executionMs: 60_000,
  /** A client that reads nothing while others wait for its memory is disconnected after this long. */
  stallMs: 3_000,
  /** A response is written in such chunks, which distinguishes a slow client from a stalled one. */
  chunkBytes: 256 * 1024,
} as const;
