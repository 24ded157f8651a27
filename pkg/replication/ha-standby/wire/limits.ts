/** Size limits of incoming hot standby messages. */
export const HA_WIRE_LIMITS = {
  /** Maximum number of entries in a WAL batch. */
  entriesMax: 100_000,
  /**
   * A heartbeat lists the first log index of each epoch (term) in the sender's log. This is the
   * maximum length of that list; if the log has more epochs, only the newest are sent.
   */
  runsMax: 4_096,
  /** Maximum length, in characters, of the id of a node's data directory. */
  diskIdLengthMax: 128,
  /** Maximum length, in characters, of the reason text in a fencing or switchover message. */
  reasonLengthMax: 256,
} as const;
