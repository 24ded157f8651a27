export const TRANSFER_LIMITS = {
  /** Nodes or relationships in one batch. */
  batchEntities: 1_000,
  /** Table rows in one transaction. */
  batchRows: 5_000,
  /** Characters of input after which a batch ends. */
  batchChars: 2 * 1024 * 1024,
  batchesInFlight: 4,
  /** Statements of a script that are committed together. */
  groupStatements: 200,
  /** Characters of one record, line or statement. */
  recordCharsMax: 32 * 1024 * 1024,
  /** Memory of a set of ids. The rest of the set is in a temporary file. */
  keySetBytes: 64 * 1024 * 1024,
  /** The same for the local keys of the nodes in an offline import. */
  nodeKeyBytes: 128 * 1024 * 1024,
  /** Bad rows that a result lists. All of them are passed to `onBadRow`. */
  listedBadRowsMax: 1_000,
  /** How long a request is retried while the cluster is unavailable. */
  retryMs: 120_000,
} as const;
