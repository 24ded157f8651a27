const MIB = 1024 * 1024;

export const FILE_LIMITS = {
  /** Over all listed paths. A file that would exceed one of them is not replicated. */
  totalBytesMax: 4096 * MIB,
  filesMax: 100_000,
  /** A commit does not wait for a larger file. */
  awaitedBytesMax: 32 * MIB,
  /** One entry is in flight at a time, so a write waits behind at most this much. */
  entryBytesMax: MIB,
  entryChangesMax: 500,
  /** A chunk is in the log, in the replica and in its WAL file at once. */
  spaceFactor: 3,
  /** With less space above the reserve, no full entry fits: the disk is full, not a file too large. */
  fullDiskBytes: 3 * MIB,
  /** Changes that no commit awaits are gathered for this long. */
  gatherMs: 100,
  /** How long an open or large file, and another database, wait after a change. */
  deferMs: 500,
  deferDatabaseMs: 2_000,
  /** A stamp that was taken sooner after the change does not stand for the content. */
  racyMs: 2_000,
  tickMs: 250,
  /** The interval of the scan that finds changes without an event, and repeats failed paths. */
  rescanMs: 30_000,
  retryMs: 200,
  /** A barrier whose event takes longer is followed by a scan. */
  barrierMs: 1_000,
  /** A change that has waited this long is a problem. */
  behindMs: 5_000,
  /** The paths that one problem names. */
  namedMax: 5,
  /** How long a member has for each response while the first files are collected. */
  seedResponseMs: 5_000,
  /** The scan for files that are not listed. */
  scannedEntriesMax: 20_000,
  unlistedKeptMax: 200,
  firstScanMs: 10_000,
  scanIntervalMsMax: 300_000,
} as const;
