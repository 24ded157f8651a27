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
} from "../config/index.js";
export { Graph, type GraphWrites } from "../database/embedded/graph.js";
export type {
  Condition,
  FindQuery,
  PlainEdge,
  PlainNode,
  PlainOperation,
  PlainRecord,
  QueryAnswer,
  QueryOptions,
  Transaction,
} from "../database/embedded/index.js";
export { type OpenGraphOptions, openGraph } from "../database/embedded/open-graph.js";
export { QueryError } from "../database/session/cypher/error.js";
export { TransferError } from "../database/transfer/errors.js";
export type {
  BadRow,
  ExportOptions,
  ExportResult,
  ExportTarget,
  ImportOptions,
  ImportPlan,
  ImportResult,
  ImportSource,
  Progress as TransferProgress,
} from "../database/transfer/index.js";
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
  type SalvageReplayOptions,
  type SalvageReplayResult,
  type SnapshotOptions,
  StandaloneReplicator,
  type TransferOptions,
  type TransferResult,
  type UpgradeStatus,
  type VerificationResult,
} from "../replication/client/index.js";
export { type Command, CommandType } from "../replication/command.js";
export {
  type ApplicationError,
  ERROR_CODES,
  type ErrorCode,
  type ErrorDetails,
  type Outcome,
  ReplicationError,
} from "../replication/errors.js";
export type { FailoverEvent } from "../replication/failover-log.js";
export type { Divergence } from "../replication/health-types.js";
export type {
  ApplyOptions,
  Bookmark,
  Durability,
  Health,
  HealthProblem,
  HistoryConflict,
  HistoryHealth,
  Mode,
  ProblemCode,
  ReadLevel,
  ReadOptions,
  Receipt,
  RegionChangeRange,
  RegionComparison,
  RegionDifference,
  RegionHealth,
  RegionRejoinResult,
  RegionRepairResult,
  RegionsVerification,
  Remedy,
  RemedyCommand,
  Replicator,
  ReplicatorEvent,
  WriteOptions,
} from "../replication/index.js";
export type { ConflictEvent } from "../replication/ports/conflict-events.js";
export type {
  ApplyResult,
  Digest,
  Entry,
  SnapshotReader,
  StateMachine,
} from "../replication/ports/index.js";
export { StateMachineError } from "../replication/ports/index.js";
export type { OfflineState, StateKindDescriptor } from "../replication/ports/state-kind.js";
export type { AnyBookmark, StateReadOptions } from "../replication/replicator.js";
export type { KeepReplicaResult } from "../replication/verification/report.js";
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
export {
  type ApplicationHandle,
  type ApplicationNode,
  type ApplyContext,
  type CommandContext,
  type CommandOf,
  type CommandOptions,
  type CommandReceipt,
  type CommandsDefinition,
  type CommandsHandle,
  type CommandsNode,
  type CommandValidator,
  type DecodedEntry,
  type DeepReadonly,
  decodeEntry,
  defineStateMachine,
  type LeaderContext,
  type RejectionCode,
  type ReplicatedStateMachine,
  type ResultOf,
  reject,
  type StateMachineDefinition,
  type WatchEvent,
  type WatchOptions,
  withChecks,
} from "../state-machine/index.js";
export type { NodeHandle, ReadyOptions } from "../state-machine/node-handle.js";
export { openStateMachine } from "../wiring/open-state-machine.js";
export type { CreateReplicatorOptions } from "../wiring/replicator-options.js";
export {
  type ConfigSources,
  loadConfig,
  type NodeSource,
  type OpenOptions,
} from "../wiring/settings/config-sources.js";
export { createReplicator } from "./create-replicator.js";
export {
  openReplicator,
  type ReplicatorHandle,
  type ReplicatorNode,
  type StorageOptions,
} from "./open-replicator.js";
