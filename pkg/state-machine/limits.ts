/**
 * Limits of state machines created by `defineStateMachine`. Never change the three `remembered…`
 * limits: they affect command results, which must be equal on all replicas.
 */
export const MACHINE_LIMITS = {
  /** The idempotency window: log entries whose request ids are retained. */
  rememberedRequestsMax: 200_000,
  /** Total size of the cached results, in characters. */
  rememberedResultCharsMax: 32 * 1024 * 1024,
  /** Characters of a rejection message that are cached. */
  rememberedMessageCharsMax: 256,
  /** How often the node checks whether a snapshot is due, in milliseconds. */
  snapshotCheckMs: 1_000,
  /**
   * A state up to this size is saved whenever a snapshot threshold is reached, and its round trip
   * through `snapshot` and `restore` is checked whenever replicas are verified.
   */
  smallStateBytes: 1024 * 1024,
  /** A larger state is saved once the log has grown by this multiple of the state's size. */
  snapshotExpansionFactor: 2,
} as const;
