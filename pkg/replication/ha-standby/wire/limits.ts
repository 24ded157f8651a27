/** Size limits of incoming hot standby messages. */
export const HA_WIRE_LIMITS = {
  /** Entries per batch. */
  entriesMax: 100_000,
  /** Epochs per epoch table. Of a longer history, only the newest epochs are sent. */
  runsMax: 4_096,
  /** Characters of a disk id. */
  diskIdLengthMax: 128,
  /** Characters of a reason. */
  reasonLengthMax: 256,
} as const;
