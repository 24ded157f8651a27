/**
 * Limits of the object catalogue. They are enforced when an entry is applied, so they must be
 * identical on every replica.
 */
export const OBJECT_LIMITS = {
  /** UTF-8 bytes of a key and of a segment's name. */
  keyBytesMax: 512,
  addressBytesMax: 1_024,
  /** Replicas of one object, each on a different segment. */
  replicasMax: 16,
  /** Objects in one `evict` command. */
  evictedMax: 10_000,
} as const;
