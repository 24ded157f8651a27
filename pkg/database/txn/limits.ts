/** Limits of the transaction layer. */
export const TXN_LIMITS = {
  /** Interval at which a node renews the lease on its locks. */
  renewMs: 1_000,
  /** The leader releases the locks of a node whose lease was not renewed for this long. */
  leaseMs: 10_000,
  /** A node gives up its locks, and disconnects holders of session locks, after this long without a renewal. */
  holderLeaseMs: 6_000,
  /** A new leader grants no advisory lock for this long, so that every earlier holder's lease ends first. */
  leaseGraceMs: 7_000,
  /** Maximum wait of a lock request for a leader. */
  leaderWaitMs: 15_000,
  /** Maximum wait of a rollback for the leader to confirm that its locks are released. */
  releaseWaitMs: 1_000,
  /** Lock timeout of a write that is not part of a query, unless the request sets its own timeout. */
  writeLockWaitMs: 30_000,
  /** Executions of a statement after write conflicts, deadlocks and lost locks. */
  attemptsMax: 100,
  /** Keys for which the leader remembers the last write, and separately the last lock holder's commit. */
  historyKeysMax: 200_000,
  /** The locks of a commit that has this many are indexed only if another request needs them. */
  deferredLocksMin: 256,
  /** Log bytes that the leader reads to validate one request. */
  scanBytesMax: 16 * 1024 * 1024,
  /** A larger log entry is not decoded for validation, and counts as a write to every key. */
  decodedEntryBytesMax: 2 * 1024 * 1024,
  /** How long a listing or a signal waits for another member. */
  memberCallMs: 3_000,
  /** Length of a statement's text in the registry and in the slow-query log. */
  statementCharsMax: 4_096,
  /** Duration from which a statement is listed as slow, unless the slow-query threshold is set. */
  slowStatementMs: 1_000,
  /** Slow statements that a node keeps in memory. The oldest are dropped first. */
  slowStatementsMax: 100,
} as const;
