/** Limits on one message from another region. */
export const REGION_WIRE_LIMITS = {
  /** Maximum number of regions that a message may name. */
  regionsMax: 16,
  /** Maximum number of changes in one message. */
  changesMax: 1_000,
  /** Maximum length of a redirect address. */
  addressLengthMax: 300,
  /** Maximum entity keys in a query. */
  keysMax: 4_096,
  nonceLengthMax: 32,
} as const;
