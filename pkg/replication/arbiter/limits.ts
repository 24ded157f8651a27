/** Limits of the arbiter clients and of the witness. */
export const ARBITER_LIMITS = {
  /** Longest lease TTL, so that a typo cannot block failover for days. */
  ttlMsMax: 600_000,
  /** Names in an in-sync set. */
  inSyncMax: 64,
  /** Clusters that one witness serves. Further clusters are refused. */
  clustersMax: 1_024,
  /** Requests per cluster queued for the witness's disk. Further requests are refused. */
  requestsMax: 256,
  /** Concurrent watches on one witness. Further watches are refused, and their clients poll. */
  waitsMax: 4_096,
  /** Longest duration of a watch's long poll. */
  waitMsMax: 30_000,
  /** Bytes of a record on the witness's disk. */
  recordBytesMax: 65_536,
  /** Compare-and-swap attempts per change in etcd. */
  attemptsMax: 8,
  /** Size of one etcd response. */
  answerBytesMax: 1_048_576,
} as const;
