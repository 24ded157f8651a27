/**
 * The application's side of a node. `ReplicatorClient` batches writes and matches responses over a
 * channel to the replication thread; one subclass per mode adds that mode's operations.
 */
import type { HaStandbyReplicator } from "./ha-standby-replicator.js";
import type { MultiRegionReplicator } from "./multi-region-replicator.js";
import type { RaftReplicator } from "./raft-replicator.js";
import type { StandaloneReplicator } from "./standalone-replicator.js";

export type {
  CompactionResult,
  OperationOptions,
  SnapshotOptions,
  UpgradeStatus,
} from "./base-replicator.js";
export type { TransferOptions, TransferResult, VerificationResult } from "./cluster-replicator.js";
export type {
  ConflictChoice,
  ConflictPageOptions,
  ConflictSide,
  RegionConflict,
  RegionConflictPage,
  ResolveConflictOptions,
} from "./conflict-types.js";
export {
  type FailoverPauseResult,
  HaStandbyReplicator,
  type PromoteOptions,
  type PromotionResult,
} from "./ha-standby-replicator.js";
export { MultiRegionReplicator, type RegionPromotionResult } from "./multi-region-replicator.js";
export { type RaftMember, RaftReplicator } from "./raft-replicator.js";
export { StandaloneReplicator } from "./standalone-replicator.js";

/** The replicator of a configured mode. Narrow it by `kind` or with `instanceof`. */
export type AnyReplicator =
  StandaloneReplicator | HaStandbyReplicator | RaftReplicator | MultiRegionReplicator;
export type {
  SalvagedWrite,
  SalvageFile,
  SalvagePage,
  SalvagePageOptions,
  SalvageReplayOptions,
  SalvageReplayResult,
} from "./salvage-types.js";
