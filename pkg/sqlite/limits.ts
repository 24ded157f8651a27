const MIB = 1024 * 1024;

/** These limits decide the results of log entries, so they are formats and never change. */
export const ENTRY_LIMITS = {
  /** The idempotency window, in log entries. */
  requestsMax: 200_000,
  /** A result up to this length is cached for the whole idempotency window. */
  shortResultCharsMax: 256,
  /** Total length of the longer results that are cached. */
  longResultCharsMax: 32 * MIB,
  /** Size of the result of one write, and of the rows of one statement in it. */
  resultBytesMax: 16 * MIB,
  randomBlobBytesMax: 256 * MIB,
  /** An adoption without a new chunk for this long no longer blocks other writes. */
  adoptionIdleMs: 60_000,
  adoptionChunkBytes: MIB,
  /** A table up to this size is compared whole in every verification round. */
  smallTableRowsMax: 2_000,
} as const;

export const SQLITE_LIMITS = {
  /** Entries in each cache of statements. The oldest is evicted. */
  cachedStatementsMax: 500,
  cachedSqlCharsMax: 20_000,
  /** Their total length. A compiled statement can take 40 times the memory of its text. */
  cacheCharsMax: 500_000,
  /** How long a logged function call blocks the event loop for one statement. */
  functionWaitMs: 100,
  /** How long `openSqlite` waits for a leader before it continues in the background. */
  openWaitMs: 3_000,
  /** Calls that wait for the setup. A further one fails with `NO_LEADER`. */
  waitingCallsMax: 10_000,
  retryMs: 200,
  /** How long a follower waits for the leader's outcome of a call, and for each response. */
  outcomeWaitMs: 10_000,
  outcomeRequestMs: 500,
  /** Outcomes kept for a follower or a backup that lags: 3 MiB. */
  outcomesKept: 2 ** 18,
  /** How long a follower leaves it to another node to send the file that both have. */
  senderWaitMs: 2_000,
  /** How long a node without the file waits for another node to send it. */
  sourceWaitMs: 60_000,
  /** A statement that ran longer before `SQLITE_FULL` may not fit in memory, and is not run there. */
  inMemoryRetryMsMax: 5_000,
  /** The writes that the leader executes and logs together. They must fit in one apply batch. */
  groupWritesMax: 256,
  groupBytesMax: MIB / 8,
  groupMsMax: 50,
  /** How long a group waits for the callers of the last one, if both have this many writes together. */
  gatherMs: 3,
  gatheredWritesMin: 16,
  ungroupedMs: 1_000,
  displacedRetriesMax: 8,
  /** A write that has run this long is not forwarded to the next leader. */
  slowStatementMs: 1_000,
  migrationTimeoutMs: 3_600_000,
  /** How long a connection without a timeout waits for a statement that the leader is running. */
  statementMsMax: 3_600_000,
  /** How long a stopping leader waits for the commit of another node's transaction. */
  drainLockMs: 1_500,
  /** How long an executed commit waits for its primary to renew the lease. */
  pausedCommitMs: 1_000,
  /** How long an idle transaction keeps the write lock, without and with others waiting. */
  idleMs: 60_000,
  contendedIdleMs: 5_000,
  /** How long a plain BEGIN that has not written keeps a write waiting, and another plain BEGIN. */
  yieldToWriteMs: 1_000,
  yieldToReaderMs: 4_000,
  /** How long it then waits for a snapshot of its node, before it releases the lock without one. */
  yieldSnapshotMs: 250,
  /** A transaction whose node is silent for this long yields the lock to a waiting write. */
  silentMs: 3_000,
  /** The same for a node whose connection has closed, as it does when its process dies. */
  disconnectedMs: 250,
  keepaliveMs: 500,
  /** How often a transaction that runs on its own node reports that it is not idle. */
  activityMs: 100,
  /** How long a lock's holder waits for its own node, and how long later ones then do not. */
  catchUpMs: 250,
  laggingMs: 1_000,
  /** The rolled-back transactions whose cause the gate remembers. */
  lossesKept: 100,
  /** How long a write from a transaction's callback, but not through `tx`, waits for an idle one. */
  outerWriteMs: 10_000,
  transcriptCharsMax: 128 * MIB,
  /** The statements of a function are held in the writer's heap, and logged in parts. */
  functionCharsMax: 1024 * MIB,
  /** The results that a batch keeps for a retry, if it runs as an interactive transaction. */
  batchResultCharsMax: MIB,
  partBytes: MIB,
  /** The reads of a deferred transaction that the leader repeats at its first write. */
  repeatedReadsMax: 100,
  /** The dropped temporary tables and views whose names a connection refuses. The oldest is evicted. */
  droppedTemporariesKept: 100,
  readersMax: 256,
  idleReadersMax: 4,
  /** The processes that run the queries of remote clients. Further queries wait. */
  readerProcessesMax: 4,
  /** A query that runs this long makes others use another process. */
  slowQueryMs: 250,
  /** Queries that were this short and small are sent to a process together, up to this many. */
  shortQueryMs: 50,
  smallResultBytes: 16 * 1024,
  batchedQueriesMax: 32,
  /** Point reads that the listener's thread runs in one event loop turn. Further ones use a process. */
  pointReadsPerTurnMax: 256,
  /** How long a query may run once its connection has closed, and while it delays another. */
  abandonedQueryMs: 1_000,
  contendedQueryMs: 20_000,
  /** Size of the result of a connection's local read. */
  readBytesMax: 128 * MIB,
  progressMs: 100,
  busyMs: 5_000,
  checkpointPages: 4_000,
  walBytesKept: 64 * MIB,
} as const;
