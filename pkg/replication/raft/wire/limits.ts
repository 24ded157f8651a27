/** Limits on one message from another Raft node. */
export const WIRE_LIMITS = {
  /** Entries per append. */
  entriesMax: 65_536,
  /** Characters in a disk id. */
  diskIdLengthMax: 128,
} as const;
