/** Limits of the WAL. Sizes are in bytes unless the name says otherwise. */
export const LOG_LIMITS = {
  /** A segment is rotated at the first sync after it reaches this size. */
  segmentBytes: 64 * 1024 * 1024,
  /** Hard limit on the size of a segment, because offsets are 32-bit. */
  segmentBytesHardMax: 0xf000_0000,
  /** Largest payload of one record. */
  payloadBytesMax: 64 * 1024 * 1024,
  /** Maximum size of one write call, unless a single record is larger. */
  writeBytesMax: 4 * 1024 * 1024,
  /** Limits of the in-memory cache of recent entries, in payload bytes and in entries. */
  tailBytesMax: 4 * 1024 * 1024,
  tailEntriesMax: 2_048,
  /** Granularity of the sparse index: one offset per this many bytes. */
  sparseBytes: 64 * 1024,
  /** Read buffer sizes for scanning a whole segment and for serving entries. */
  scanBytes: 1024 * 1024,
  readBytes: 256 * 1024,
} as const;
