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
  /** A refused commit is replayed so often before the client hears of it. */
  replaysMax: 20,
  /** Retries of one batch of `IN TRANSACTIONS` after write conflicts, before the batch fails. */
  batchRetriesMax: 100,
  /** Transactions that took effect, whose clients were asked to run them again to be told so. */
  retoldMax: 1_000,
  /** Longest that a transaction waits for a thing that another one has written, in milliseconds. */
  lockWaitMs: 30_000,
  /** An open transaction that nothing is asked of ends after this long, in milliseconds. */
  idleMs: 60_000,
  /** Transactions open at once. */
  transactionsMax: 1_000,
  /** A record of a CSV file; a quote that nobody closes would else take the rest of it into memory. */
  csvRecordCharsMax: 4 * 1024 * 1024,
} as const;
