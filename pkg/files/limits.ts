const MIB = 1024 * 1024;

export const FILE_LIMITS = {
  /** Over all listed paths. They refuse a file, but never the growth of a database. */
  totalBytesMax: 4096 * MIB,
  filesMax: 100_000,
  warnedShare: 0.8,
  /** A larger file is read from its former end, if it is known to be only appended to. */
  rereadBytesMax: 8 * MIB,
  /** A cut has one entry in flight at a time, so a write waits behind at most this much. */
  entryBytesMax: MIB,
  entryChangesMax: 500,
  /** What a cut reads beside the instance before it sends some, and what it keeps in memory. */
  unsentBytesMax: 8 * MIB,
  memoryBytesMax: 32 * MIB,
  /** The first files of a new path are published in groups. */
  seededFilesMax: 2_000,
  /** A chunk is in the log, in the replica and in its WAL file at once. */
  spaceFactor: 3,
  /** With less space above the reserve, no full entry fits: the disk is full, not a file too large. */
  fullDiskBytes: 3 * MIB,
  /** A cut that nothing awaits follows a change by the first, and the last such cut by the second. */
  gatherMs: 100,
  intervalMs: 500,
  /** How long such a cut puts off the removal of a directory, which a link may be about to replace. */
  deferMs: 2_000,
  /** A stamp that was taken sooner after the change does not stand for the content. */
  racyMs: 2_000,
  /** A staged file that no cut has used for this long is forgotten. */
  stagedMs: 60_000,
  tickMs: 250,
  /** How often cuts look for mappings and their descriptors without a sign of a new one. */
  mappingsMs: 250,
  /** The interval of the scan that finds changes without an event, and repeats failed paths. */
  rescanMs: 30_000,
  /** What one scan compares with the log, of files whose stamp is unchanged: at most 32 MiB. */
  comparedChunksMax: 128,
  retryMs: 200,
  /** The pause between two verifications that a member requests for its corrupt replica. */
  repairIntervalMs: 5_000,
  /** The errors of one entry that are not transient. One can also come from a leader that steps down. */
  refusalsMax: 3,
  /** A barrier whose event takes longer is followed by a scan. */
  barrierMs: 1_000,
  /** How long a suspension waits for a thread that is in a system call. */
  stopMs: 1_000,
  /** A change that has waited this long is a problem, and so is a database that takes this long to read. */
  behindMs: 5_000,
  slowReadMs: 50,
  /** How long the reason for which an instance was ended stays a problem. */
  interruptionMs: 3_600_000,
  /** The paths that one problem names. */
  namedMax: 5,
  /** How long a member has for each response while the first files are collected. */
  seedResponseMs: 5_000,
  /** The files of a path that a member names when the members compare their disks. */
  inventoryFilesMax: 1_000,
  /** The directories of one tree that are watched for unlisted writes, by its place. */
  watchedMax: { inside: 20_000, outside: 1_000 },
  /** The unlisted files of a member that `doctor` compares with the others. */
  comparedFilesMax: 10_000,
  /** The directories with unlisted writes that are recorded, and the files of each. */
  unlistedKeptMax: 200,
} as const;
