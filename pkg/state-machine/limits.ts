/** Bounds of machines made by `defineStateMachine`. The first three affect results: never change them. */
export const MACHINE_LIMITS = {
  /** Log entries whose request ids are remembered. */
  rememberedRequestsMax: 200_000,
  /** Total size of the remembered results, in characters. */
  rememberedResultCharsMax: 32 * 1024 * 1024,
  /** Characters that are remembered of a rejection's message. */
  rememberedMessageCharsMax: 256,
  /** How often the node checks whether a snapshot is due, in milliseconds. */
  snapshotCheckMs: 1_000,
  /** A state up to this size is saved at every snapshot threshold, and checked at every verification. */
  smallStateBytes: 1024 * 1024,
  /** A larger one is saved once the log has grown by this multiple of its size. */
  snapshotExpansionFactor: 2,
} as const;
