/** Enforced when a log entry is applied, so they must be identical on every node. */
export const OBJECT_LIMITS = {
  /** Maximum UTF-8 bytes of an object key, and of the name of a segment (a storage area). */
  keyBytesMax: 512,
  addressBytesMax: 1_024,
  /** Maximum number of copies of one object, each on a different segment. */
  replicasMax: 16,
  /** Maximum number of objects that one `evict` command may remove from the catalogue. */
  evictedMax: 10_000,
} as const;
