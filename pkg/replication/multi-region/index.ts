/**
 * Multi-region replication. Each region is a Raft cluster, and its leader streams committed changes
 * asynchronously to the other regions, which merge them with the CRDT in `pkg/storage/crdt`.
 *
 * Invariants: a sender resumes from the receiver's version vector and keeps no durable state; a
 * receiver acknowledges only applied changes; client writes wait for the region's bootstrap.
 *
 * A write commits through Raft, is read back by `RegionStreamer` and is sent over `RegionLinks`.
 * The remote `RequestHandler` passes it to its own streamer, which proposes it as a `receive`
 * command.
 */

export type { MultiRegionMode } from "./mode.js";
export {
  type MultiRegionSettings,
  type OpenMultiRegionDeps,
  openMultiRegion,
} from "./open-multi-region.js";
export type { EncodeRegionOperation, RegionOperation, RegionSettings } from "./operations.js";
