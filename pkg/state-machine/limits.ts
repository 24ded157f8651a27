/**
 * Limits of state machines created by `defineStateMachine`. Never change the three `remembered…`
 * limits: they affect command results, which must be equal on all replicas.
 */
export const MACHINE_LIMITS = {
  /**
   * The idempotency window: the number of most recent log entries whose request ids are retained.
   */
  rememberedRequestsMax: 200_000,
  /** Maximum total size of the command results in the idempotency cache, in characters. */
  rememberedResultCharsMax: 32 * 1024 * 1024,
  /** Maximum length of a cached rejection message, in characters. */
  rememberedMessageCharsMax: 256,
  /** Maximum size of the data of one rejection, in characters of JSON. */
  rejectionCharsMax: 64 * 1024,
  /** The size of the newest rejections and exceptions that are kept for retries, in characters. */
  cachedErrorChars: 1024 * 1024,
  /** How often the node checks whether a snapshot is due, in milliseconds. */
  snapshotCheckMs: 1_000,
  /**
   * Size threshold for a small state. A small state is snapshotted each time the configured number
   * of log entries has accumulated. When replicas are compared, the node also checks that a small
   * state is unchanged by serializing and restoring it.
   */
  smallStateBytes: 1024 * 1024,
  /** A state with more values than this is large, whatever its last serialized size. */
  smallStateValues: 50_000,
  /** Maximum nesting of a snapshot that is left to V8's recursive serializer. */
  recursionDepthMax: 500,
  /** A larger state is saved once the log has grown by this multiple of the state's size. */
  snapshotExpansionFactor: 2,
} as const;
