/**
 * The application's side of a node. `ReplicatorClient` batches writes and matches responses over a
 * channel to the replication thread; one subclass per mode adds that mode's operations.
 */
import type { HaStandbyReplicator } from "./ha-standby-replicator.ts";
import type { MultiRegionReplicator } from "./multi-region-replicator.ts";
import type { RaftReplicator } from "./raft-replicator.ts";
import type { StandaloneReplicator } from "./standalone-replicator.ts";

export type {
  CompactionResult,
  OperationOptions,
  SnapshotOptions,
  UpgradeStatus,
} from "./base-replicator.ts";
export type { TransferOptions, TransferResult, VerificationResult } from "./cluster-replicator.ts";
export type {
  ConflictChoice,
  ConflictPageOptions,
  ConflictSide,
  RegionConflict,
  RegionConflictPage,
  ResolveConflictOptions,
} from "./conflict-types.ts";
export {
  type FailoverPauseResult,
  HaStandbyReplicator,
  type PromoteOptions,
  type PromotionResult,
} from "./ha-standby-replicator.ts";
export { MultiRegionReplicator, type RegionPromotionResult } from "./multi-region-replicator.ts";
export { type RaftMember, RaftReplicator } from "./raft-replicator.ts";
export { StandaloneReplicator } from "./standalone-replicator.ts";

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
} from "./salvage-types.ts";
