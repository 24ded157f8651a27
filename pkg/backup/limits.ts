const MIB = 1024 * 1024;

export const BACKUP_LIMITS = {
  /** Entry bytes after which a segment ends. */
  segmentBytes: 8 * MIB,
  /** Payload of one read from the WAL, which blocks the replication thread. */
  readBytes: MIB / 4,
  /** Uncompressed bytes of one frame. Part of the format. */
  frameBytesMax: MIB,
  /** Interval between head markers while segments are being archived. */
  busyHeadMs: 10_000,
  /** Interval between head markers of an idle database. */
  idleHeadMs: 60_000,
  /** Longest delay before a failed round is retried. */
  retryMsMax: 10_000,
  /** How long a follower retains applied entries, which it archives if it is elected. */
  followerRetainMs: 30_000,
  /** Largest difference between the nodes' clocks for which a target time is resolved exactly. */
  clockSkewMs: 300_000,
  /** Interval at which a writer looks for another one. */
  ownerCheckMs: 1_000,
  /** The same after `idleHeadMs` without a write. */
  idleOwnerCheckMs: 5_000,
  /** A writer that does not respond for this long is presumed to have stopped. */
  silenceMs: 10_000,
  /** Interval at which the holder of a reservation shows that it runs. */
  heartbeatMs: 2_000,
  /** Interval between the probes of a successor whose request has not been granted. */
  reprobeMs: 5_000,
  /** How long a start waits for a running writer that ignores its request. */
  ignoredRequestMs: 20_000,
  /** A successor that gets no write activates after this long, so that retention continues. */
  reservedMsMax: 900_000,
  /** The same, counted from its last entry, if the backup lacks its setup or its snapshot. */
  setupIdleMs: 10_000,
  /** How long a restarted owner of a backup refuses writes while it checks that it still is. */
  admissionMsMax: 5_000,
  /** How long a restart waits for the backup's first response. It then starts without its checks. */
  startResponseMs: 5_000,
  /** The same for the listing of a backup that has responded. */
  startListingMs: 30_000,
  /** How long the start of a restored node waits for its reservation. It then serves reads. */
  takeoverMsMax: 60_000,
  /** A node that still leads this long after a later leader has appeared is in another group. */
  deposedMsMax: 15_000,
  /** How long a writer waits before it applies a shorter retention than its predecessor's. */
  retentionDelayMs: 30_000,
  /** Retention of a superseded history whose writer did not record its own. */
  unknownRetentionMs: 604_800_000,
  /** A restore does not replace a history that was still written this long after it. */
  restoreAgeMsMax: 86_400_000,
  /** Ids of restores that a backup remembers. */
  restoresMax: 1_000,
  /** After a failure, this multiple of the time that the attempt took passes before the next one. */
  backoffFactor: 10,
  /** Interval at which a writer checks that its snapshot and its head marker exist. */
  probeMs: 10_000,
  /** Interval between audits, for each page of the listing. */
  auditMs: 60_000,
  /** Uploads after which an audit of a small backup is due. */
  auditUploads: 256,
  /** The newest segments are not merged, because the next leader may lack some of them. */
  unmergedSegments: 120,
  /** Stored bytes, or entries, at which a merged segment is full. */
  mergedBytes: 4 * MIB,
  mergedEntries: 16_384,
  /** Objects above which the manifest summarizes the listing. */
  listedObjectsMax: 2_000,
  /** Uploads after which a manifest with a summary is rewritten. */
  manifestUploads: 500,
  /** Interval at which a follower reads the age of the backup. */
  observeMs: 30_000,
  /** A backup is failing if a round is overdue by this long. */
  stalledMs: 300_000,
  /** Segments that a restore downloads ahead. */
  prefetchSegments: 8,
} as const;
