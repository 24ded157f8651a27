/**
 * Limits of the object catalogue. They are enforced when an entry is applied, so they must be
 * identical on every replica.
 */
export const OBJECT_LIMITS = {
  /** Maximum UTF-8 bytes of an object key, and of the name of a segment (a storage area). */
  keyBytesMax: 512,
  addressBytesMax: 1_024,
  /** Maximum number of copies of one object, each on a different segment. */
  replicasMax: 16,
  /** Objects in one `evict` command. */
  evictedMax: 10_000,
} as const;
