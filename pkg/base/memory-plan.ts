const MIB = 1024 * 1024;

/** The threads and the code of a node leave a smaller budget no room for work. */
export const MEMORY_BUDGET_BYTES_MIN = 256 * MIB;
/** Large work waits for a collection if it could take the process above this share of the budget. */
export const ROOM_UP_TO = 7 / 8;

/**
 * The division of a node's memory budget. The limits overlap, so that one kind of work can use what
 * the others leave; `workBytes` bounds their sum.
 */
export interface MemoryPlan {
  readonly budgetBytes: number;
  /** What remains after the threads, the writer, the transfer buffers and the allocator's slack. */
  readonly workBytes: number;
  /** The large requests being executed. One of this size fits beside all open transactions. */
  readonly requestsBytes: number;
  /** The large requests being received. */
  readonly inputBytes: number;
  /** The large HTTP responses being built or sent. */
  readonly outputBytes: number;
  /** The buffers of exports, and separately those of snapshot downloads. */
  readonly downloadsBytes: number;
  /** The rows that statements have encoded and their clients have yet to receive. */
  readonly resultsBytes: number;
  /** The uncommitted writes of statements that have ended. */
  readonly writeSetsBytes: number;
  /** The SQLite connections of read snapshots, with their smallest page caches. */
  readonly snapshotsBytes: number;
  /** The larger page caches of those connections. */
  readonly pageCachesBytes: number;
  /** The writer's page cache during a bulk load. */
  readonly bulkCacheBytes: number;
  readonly workersMax: number;
  /** The heap limit of a query worker, from which the limits of statements derive. */
  readonly workerHeapBytes: number;
  /** The largest young generation of any worker thread. */
  readonly youngGenerationBytes: number;
}

export function planMemory(budgetBytes: number): MemoryPlan {
  const share = (fraction: number): number => Math.floor(budgetBytes * fraction);
  const workBytes = share(13 / 16) - 96 * MIB;
  const snapshotsBytes = Math.min(share(3 / 16), 1_024 * MIB);
  return {
    budgetBytes,
    workBytes,
    requestsBytes: workBytes - snapshotsBytes - share(1 / 16),
    inputBytes: share(1 / 16),
    outputBytes: share(1 / 8),
    downloadsBytes: share(1 / 16),
    resultsBytes: share(3 / 16),
    writeSetsBytes: share(3 / 16),
    snapshotsBytes,
    pageCachesBytes: share(1 / 32),
    bulkCacheBytes: share(1 / 64),
    workersMax: Math.max(2, Math.floor(budgetBytes / (256 * MIB))),
    workerHeapBytes: share(1 / 2),
    youngGenerationBytes: share(3 / 256),
  };
}
