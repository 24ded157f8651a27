/**
 * Limits of the CRDT state. Those that affect the result of applying a log entry must be identical
 * on every replica.
 */
export const REGION_LIMITS = {
  othersMax: 15,
  /** Maximum number of resolved conflicts that are retained for listing. */
  closedConflictsMax: 1_000,
  /** Maximum number of entities that one tombstone GC command scans. */
  forgetMax: 500,
  /** Maximum number of changes from other regions that one log entry may carry. */
  receiveMax: 1_000,
  /** Characters of encoded changes buffered in memory before they are written. */
  pendingCharsMax: 4 * 1024 * 1024,
  /** Maximum number of conflict notifications buffered for listeners. */
  noticesMax: 256,
  /** A page of conflicts ends once its JSON exceeds this many characters. */
  pageCharsMax: 4 * 1024 * 1024,
} as const;
