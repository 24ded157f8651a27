/**
 * Limits of the arbiter, which grants the primary's lease in hot standby mode. The arbiter is
 * either etcd or a witness.
 */
export const ARBITER_LIMITS = {
  /** Longest lease TTL, so that a typo cannot block failover for days. */
  ttlMsMax: 600_000,
  /**
   * Maximum number of nodes that a lease record lists as in sync, and thus eligible for promotion.
   */
  inSyncMax: 64,
  /** Maximum number of clusters that one witness serves. */
  clustersMax: 1_024,
  /** Maximum number of requests per cluster that wait for the witness's disk. */
  requestsMax: 256,
  /** Concurrent watches on one witness. Further watches are refused, and their clients poll. */
  waitsMax: 4_096,
  /** Longest duration of a watch's long poll. */
  waitMsMax: 30_000,
  /** Maximum size of a lease record on the witness's disk. */
  recordBytesMax: 65_536,
  /** Maximum number of compare-and-swap attempts per change of the lease record in etcd. */
  attemptsMax: 8,
  /** Shortest timeout of a login to etcd, which hashes the password with bcrypt. */
  loginMs: 5_000,
  /** Maximum size of an etcd response. */
  answerBytesMax: 1_048_576,
} as const;
