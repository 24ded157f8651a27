/** The bounds of queries and their transactions. */
export const QUERY_LIMITS = {
  /** The time slice of a query, in milliseconds. */
  sliceMs: 5,
  /** Approximate size of a batch of rows. */
  batchBytes: 64 * 1024,
  /** Buffered rows of a statement: all rows of a write, or the unfetched rows of a read. */
  keptBytesMax: 64 * 1024 * 1024,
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
  /** One CSV record. An unclosed quote would otherwise buffer the rest of the file. */
  csvRecordCharsMax: 4 * 1024 * 1024,
} as const;
