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
  /** Nodes of each label whose properties are looked at to find its columns: first, and each time after. */
  nodesSampled: 1_000,
  nodesSampledAgain: 200,
  /** Notices that wait for the end of a listener's transaction; beyond it its connection ends. */
  noticeBytesMax: 16 * 1024 * 1024,
  /** So long a session that has sent notices waits to hear its own before its statement ends, in milliseconds. */
  ownNoticesMs: 1_000,
  /** After so long labels and columns are looked for again, in milliseconds. */
  columnsKeptMs: 10_000,
  /** Parsed or compiled statements that each thread caches. */
  statementsKept: 500,
} as const;
