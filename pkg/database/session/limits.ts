/** The bounds of queries and their transactions. */
export const QUERY_LIMITS = {
  /** Longest that a query holds its thread before others have their turn, in milliseconds. */
  sliceMs: 5,
  /** Rows leave in parts of about this size. */
  batchBytes: 64 * 1024,
  /** Rows that a statement may keep ready: all of one that writes, the rest of a forgotten one. */
  keptBytesMax: 64 * 1024 * 1024,
  /** Changed things in one transaction. */
  operationsMax: 100_000,
  /** The lock timeout in milliseconds. */
  lockWaitMs: 30_000,
  /** The default idle timeout of an open transaction, in milliseconds. */
  idleMs: 60_000,
  /** The minimum idle timeout between two fetches of an open result, in milliseconds. */
  openResultIdleMs: 600_000,
  /** A serializable transaction that reads more keys conflicts with every write to the graph. */
  readKeysMax: 20_000,
  /** Transactions open at once. */
  transactionsMax: 1_000,
  /** A record of a CSV file; a quote that nobody closes would else take the rest of it into memory. */
  csvRecordCharsMax: 4 * 1024 * 1024,
} as const;
