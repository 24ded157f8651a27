/**
 * Limits on commands and state. They are enforced when a log entry is applied, so they must be
 * identical on every replica, and changing one changes the result of replaying the log.
 */
export const STORAGE_LIMITS = {
  /** UTF-8 bytes of a node's or an edge's id. */
  idBytesMax: 512,
  /** UTF-8 bytes of a label, an edge type or a property key. */
  nameBytesMax: 256,
  labelsMax: 1_000,
  /** Nesting depth of lists and maps in one property value. */
  valueDepthMax: 32,
  operationsMax: 100_000,
  /** Bytes of one command's data, and of the properties of one node or edge. */
  commandBytesMax: 16 * 1024 * 1024,
  /** Edges that one `delete_node` with `detach` may delete. */
  detachEdgesMax: 100_000,
  /** Size of one command's write set in characters, counting before and after images. */
  changedCharsMax: 128 * 1024 * 1024,
  /** Characters in the text of a `note` operation. */
  noteCharsMax: 65_536,
  /** UTF-8 bytes of a row key: the primary key, or the values of a unique constraint. */
  rowKeyBytesMax: 2_048,
  /** Row changes and preconditions in one command that writes SQL tables. */
  rowStepsMax: 200_000,
  /** Nodes or edges that one `check` (read validation) operation may examine. */
  checkedMax: 10_000,
  /**
   * The idempotency window: the number of most recent log entries whose request ids, results and
   * change stream events are retained.
   */
  rememberedRequestsMax: 200_000,
  digestShards: 1_024,
  /** Items in one page of results or of the change stream. */
  pageMax: 10_000,
  /** Characters of properties in one page of results or changes. A page has at least one item. */
  pageCharsMax: 8 * 1024 * 1024,
  /**
   * Grace period for request ids, in milliseconds. A UUIDv7 id older than the idempotency window is
   * refused as expired, unless it was created within this period before the leader accepted the
   * command.
   */
  expiryGraceMs: 2_000,
} as const;
