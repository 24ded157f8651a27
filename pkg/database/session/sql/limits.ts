export const SQL_LIMITS = {
  /** Approximate size of a batch of result rows. */
  batchBytes: 64 * 1024,
  /** An idle transaction keeps its snapshot for this long. */
  idleViewMs: 60_000,
  /** Executions of one statement whose session calls differ from those of the previous execution. */
  divergentCallsMax: 100,
  /** A transaction with at most this many writes and preconditions commits without calling its worker. */
  bufferedStepsMax: 256,
  /** The same limit for the characters of row data that one statement writes. */
  bufferedCharsMax: 64 * 1024,
  /** A larger serializable read set is widened to whole tables. */
  readKeysMax: 10_000,
  /** Longer query strings are not cached. */
  cachedCharsMax: 20_000,
  /** Nodes of each label that are sampled to infer its columns: initially, and per refresh. */
  nodesSampled: 1_000,
  nodesSampledAgain: 200,
  /** Notifications queued during a listener's transaction. Beyond this it is disconnected. */
  noticeBytesMax: 16 * 1024 * 1024,
  /** How long a session waits to receive its own notifications. */
  ownNoticesMs: 1_000,
  /** Interval at which labels and columns are sampled again. */
  columnsKeptMs: 10_000,
  /** Parsed or compiled statements that each thread caches. */
  statementsKept: 500,
} as const;
