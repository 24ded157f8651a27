/** The bounds of SQL. */
export const SQL_LIMITS = {
  /** Threads that run statements; each starts when all others are busy. */
  threadsMax: 4,
  /** Rows leave in parts of about this size. */
  batchBytes: 64 * 1024,
  /** An open transaction keeps its view of the data for so long while nothing is asked, in milliseconds. */
  idleViewMs: 60_000,
  /** A statement that does not end within so long after it was cancelled ends with its thread, in milliseconds. */
  cancelMs: 5_000,
  /** A statement that others overtake is run so often at most. */
  attemptsMax: 50,
  /** Longest that a statement waits for a row that a transaction has changed, in milliseconds. */
  lockWaitMs: 30_000,
  /** Nodes of each label whose properties are looked at to find its columns: first, and each time after. */
  nodesSampled: 1_000,
  nodesSampledAgain: 200,
  /** Notices that wait for the end of a listener's transaction; beyond it its connection ends. */
  noticeBytesMax: 16 * 1024 * 1024,
  /** So long a session that has sent notices waits to hear its own before its statement ends, in milliseconds. */
  ownNoticesMs: 1_000,
  /** After so long labels and columns are looked for again, in milliseconds. */
  columnsKeptMs: 10_000,
  /** Translated statements that each thread keeps. */
  statementsKept: 500,
} as const;
