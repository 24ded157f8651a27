export const VERIFY_LIMITS = {
  shards: 1_024,
  /** By default, sampling covers every shard once in this many verification rounds. */
  sampleRounds: 10,
  /** Keys sampled per shard. */
  sampleKeysMax: 100,
  /**
   * Maximum number of records repaired individually. With more differences, the replica installs a
   * snapshot.
   */
  repairKeysMax: 10,
  /**
   * A divergent replica that lags by more entries than this is repaired with a snapshot instead of
   * record by record.
   */
  gapEntriesMax: 1_000,
  /**
   * Limit on the search for differing keys: at most this many differing shards are examined, and
   * within them at most this many differing buckets (hash partitions of a shard).
   */
  narrowMax: 10,
  /** Maximum number of keys that one replica may list for the differing buckets. */
  keysMax: 1_000,
  /** Timeout of a query that reads a replica's content. */
  responseMsMax: 60_000,
  /** Timeout for a replica to apply the marker. */
  reachMsMax: 10_000,
  /**
   * Timeout of the queries that a replica sends to its peers during a repair. The replica applies
   * no log entries meanwhile.
   */
  repairMsMax: 3_000,
  /** Interval for polling whether a snapshot transfer or a repair is still in progress. */
  transferPollMs: 500,
  /** Consecutive failed polls after which the transfer or repair is considered failed. */
  pollFailuresMax: 20,
  /**
   * A replica releases the read snapshot that it holds for a comparison after this long without a
   * query.
   */
  idleMsMax: 15_000,
  /** Maximum number of verification queries that may wait for a replica to apply the marker. */
  waitingMax: 256,
  /**
   * Maximum number of verification rounds that one `verify` command runs to complete and confirm
   * repairs.
   */
  commandRoundsMax: 4,
  /** The interval is at least this multiple of a digest's cost, but is not lengthened beyond an hour. */
  costFactor: 100,
  lengthenedMsMax: 3_600_000,
  /** Delay before the round that confirms a repair. */
  recheckMs: 1_000,
} as const;
