/** Limits on one message from another Raft node. */
export const WIRE_LIMITS = {
  /** Maximum number of entries in one AppendEntries request. */
  entriesMax: 65_536,
  /** Maximum length, in characters, of the id that identifies a node's disk. */
  diskIdLengthMax: 128,
} as const;
