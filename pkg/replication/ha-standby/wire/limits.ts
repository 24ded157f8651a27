/** Size limits of incoming hot standby messages. */
export const HA_WIRE_LIMITS = {
  /** Entries per batch. */
  entriesMax: 100_000,
  /**
   * Epochs whose first log index a heartbeat lists. If the log has more epochs, only the newest are
   * sent.
   */
  runsMax: 4_096,
  /** Characters of a disk id. */
  diskIdLengthMax: 128,
  /** Characters of the reason text in a fencing or switchover message. */
  reasonLengthMax: 256,
} as const;
