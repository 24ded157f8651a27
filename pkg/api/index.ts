/**
 * The entry point `nornic-replication`. Only names listed in this package are public; the index
 * files of the other packages are internal.
 */

export type { LogIndex, NodeId, Position, RequestId, Term } from "../base/index.js";
export {
  type Config,
  ConfigError,
  type LoadedConfig,
  type LoadOptions,
  loadConfig,
} from "../config/index.js";
export {
  type Condition,
  type FindQuery,
  Graph,
  type OpenGraphOptions,
  openGraph,
  type PlainEdge,
  type PlainNode,
  type PlainOperation,
  type PlainRecord,
  type QueryAnswer,
  type QueryOptions,
  type Transaction,
} from "../embedded/index.js";
export {
  type AnyReplicator,
  type CompactionResult,
  type ConflictChoice,
  type ConflictPageOptions,
  type ConflictSide,
  type FailoverPauseResult,
  HaStandbyReplicator,
  MultiRegionReplicator,
  type OperationOptions,
  type PromoteOptions,
  type PromotionResult,
  type RaftMember,
  RaftReplicator,
  type RegionConflict,
  type RegionConflictPage,
  type RegionPromotionResult,
  type ResolveConflictOptions,
  type SalvagedWrite,
  type SalvageFile,
  type SalvagePage,
  type SalvagePageOptions,
  type SalvageReplayResult,
  type SnapshotOptions,
  StandaloneReplicator,
  type TransferOptions,
  type TransferResult,
  type UpgradeStatus,
  type VerificationResult,
} from "../replication/client/index.js";
export type { FailoverEvent } from "../replication/failover-log.js";
export {
  type ApplyOptions,
  type Bookmark,
  type Command,
  CommandType,
  type Durability,
  ERROR_CODES,
  type ErrorCode,
  type ErrorDetails,
  type Health,
  type HistoryConflict,
  type HistoryHealth,
  type Mode,
  type Outcome,
  type ReadLevel,
  type ReadOptions,
  type Receipt,
  type RegionChangeRange,
  type RegionComparison,
  type RegionDifference,
  type RegionHealth,
  type RegionRejoinResult,
  type RegionRepairResult,
  type RegionsVerification,
  ReplicationError,
  type Replicator,
  type ReplicatorEvent,
  type WriteOptions,
} from "../replication/index.js";
export type {
  ApplyResult,
  Digest,
  Entry,
  SnapshotReader,
  StateMachine,
} from "../replication/ports/index.js";
export { StateMachineError } from "../replication/ports/index.js";
export type {
  Address,
  ConnectOptions,
  Listener,
  ListenOptions,
  LogFields,
  Logger,
  LogLevel,
  Metrics,
  Network,
  Stream,
  StreamHandlers,
  TlsOptions,
} from "../runtime/index.js";
export { QueryError } from "../session/index.js";
export {
  type ApplyContext,
  type CommandOptions,
  type CommandReceipt,
  type DecodedEntry,
  decodeEntry,
  defineStateMachine,
  type LeaderContext,
  type RejectionCode,
  type ReplicatedStateMachine,
  type StateMachineDefinition,
  type StateReadOptions,
  type WatchEvent,
  type WatchOptions,
} from "../state-machine/index.js";
export {
  type BadRow,
  type ExportOptions,
  type ExportResult,
  type ExportTarget,
  type ImportOptions,
  type ImportResult,
  type ImportSource,
  type Progress as TransferProgress,
  TransferError,
} from "../transfer/index.js";
export {
  type ConfigSources,
  type CreateReplicatorOptions,
  createReplicator,
  openReplicator,
  type ReplicatorNode,
} from "../wiring/index.js";
export { openStateMachine } from "../wiring/open-state-machine.js";
