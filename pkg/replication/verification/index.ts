/**
 * Replica verification and repair (anti-entropy).
 *
 * The leader appends a marker entry to the log. Each replica pins a read snapshot when it applies
 * the marker, so all replicas are compared at the same index while writes continue. Keys are hashed
 * into shards, and each shard into buckets. Each shard has two checksums: an incremental one,
 * maintained during apply, and one recomputed from the stored data.
 *
 * Invariants:
 * - The correct content is that of a majority of all voters, not of those that respond. Without a
 *   majority nothing is repaired. In a pair, it is that of a replica which passes its own check.
 * - A replica pauses apply at the marker while it is repaired, so no write is lost.
 * - A replica sets its old content aside before a repair, and is not repaired if it cannot.
 * - A replica that does not respond is `unknown`, never `equal`.
 * - A replica under repair is quarantined: it refuses linearizable reads and does not lead.
 *
 * A periodic round compares the incremental checksums and a sample of the stored data. On a
 * mismatch it compares all stored data, and narrows the difference from shards to buckets to keys.
 * A second marker then makes the replica fetch those records from its peers, or install a snapshot.
 */

export { VERIFY_LIMITS } from "./core/limits.ts";
export { ReplaceableState } from "./replaceable-state.ts";
export { Verification, type VerificationHost } from "./verification.ts";
