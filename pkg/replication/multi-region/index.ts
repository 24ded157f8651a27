/**
 * Multi-region replication. Each region is a Raft cluster, and its leader streams committed changes
 * asynchronously to the other regions, which merge them with the CRDT in `pkg/storage/crdt`.
 *
 * Invariants: a sender resumes from the receiver's version vector and keeps no durable state; a
 * receiver acknowledges only applied changes; client writes wait for the region's bootstrap.
 *
 * A write commits through Raft. `RegionStreamer` then reads it from storage and sends it over the
 * cross-region connections (`RegionLinks`). The receiving region's `RequestHandler` passes it to
 * that region's streamer, which appends it to the local Raft log as a `receive` command.
 */

export { type MultiRegionSettings, openMultiRegion } from "./open-multi-region.ts";
export type { RegionOperation } from "./operations.ts";
