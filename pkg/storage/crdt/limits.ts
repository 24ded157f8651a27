/** A limit that affects the result of applying an entry must be identical on every replica. */
export const REGION_LIMITS = {
  othersMax: 15,
  /** Maximum number of resolved conflicts that are retained for listing. */
  closedConflictsMax: 1_000,
  /** A write is refused if it supersedes a conflict of an entity that retains this many, or characters. */
  retainedConflictsMax: 1_000,
  retainedCharsMax: 4 * 1024 * 1024,
  /** Maximum number of entities that one tombstone GC command scans. */
  forgetMax: 500,
  /** Maximum number of changes from other regions that one log entry may carry. */
  receiveMax: 1_000,
  /** Characters of encoded changes that are buffered in memory before they are stored. */
  pendingCharsMax: 4 * 1024 * 1024,
  /** Maximum number of conflict notifications buffered for listeners. */
  noticesMax: 256,
  /** The openings and endings of conflicts that are buffered for `onConflict`. */
  conflictChangesMax: 1_024,
  /** A page of conflicts ends once its JSON exceeds this many characters. */
  pageCharsMax: 4 * 1024 * 1024,
  /** The timelines that are kept per origin, and at most while their changes are retained. */
  timelinesMin: 100,
  timelinesMax: 1_000,
  /** The entities that one query for verification or a copy reads, and their characters. */
  inspectKeysMax: 256,
  inspectCharsMax: 1024 * 1024,
  /** A pin is released once it preserves more characters than this. */
  pinCharsMax: 64 * 1024 * 1024,
  /** One log entry merges staged pages until it has this many entities, or characters. */
  mergeEntitiesMax: 10_000,
  mergeCharsMax: 8 * 1024 * 1024,
} as const;
