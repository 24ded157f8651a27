/** Limits on one message from another region. */
export const REGION_WIRE_LIMITS = {
  /** Regions that a message may name. */
  regionsMax: 16,
  /** Changes of one message. */
  changesMax: 1_000,
  /** Maximum length of a redirect address. */
  addressLengthMax: 300,
} as const;
