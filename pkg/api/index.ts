/**
 * The entry point `nornic-replication`. Only names listed in this package are public; the index
 * files of the other packages are internal.
 */

export type { LogIndex, NodeId, Position, RequestId, Term } from "../base/index.ts";
export {
  type Config,
  ConfigError,
  type LoadedConfig,
  type LoadOptions,
} from "../config/index.ts";
export { Graph, type GraphWrites } from "../database/embedded/graph.ts";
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
} from "../database/embedded/index.ts";
export { type OpenGraphOptions, openGraph } from "../database/embedded/open-graph.ts";
export { QueryError } from "../database/session/cypher/error.ts";
export { TransferError } from "../database/transfer/errors.ts";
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
} from "../database/transfer/index.ts";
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
} from "../replication/client/index.ts";
export { type Command, CommandType } from "../replication/command.ts";
export {
  type ApplicationError,
  ERROR_CODES,
  type ErrorCode,
  type ErrorDetails,
  type Outcome,
  ReplicationError,
} from "../replication/errors.ts";
export type { FailoverEvent } from "../replication/failover-log.ts";
export type { Divergence } from "../replication/health-types.ts";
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
} from "../replication/index.ts";
export type { ConflictEvent } from "../replication/ports/conflict-events.ts";
export type {
  ApplyResult,
  Digest,
  Entry,
  SnapshotReader,
  StateMachine,
} from "../replication/ports/index.ts";
export { StateMachineError } from "../replication/ports/index.ts";
export type { OfflineState, StateKindDescriptor } from "../replication/ports/state-kind.ts";
export type { AnyBookmark, StateReadOptions } from "../replication/replicator.ts";
export type { KeepReplicaResult } from "../replication/verification/report.ts";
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
} from "../runtime/index.ts";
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
} from "../state-machine/index.ts";
export type { NodeHandle, ReadyOptions } from "../state-machine/node-handle.ts";
export { openStateMachine } from "../wiring/open-state-machine.ts";
export type { CreateReplicatorOptions } from "../wiring/replicator-options.ts";
export {
  type ConfigSources,
  loadConfig,
  type NodeSource,
  type OpenOptions,
} from "../wiring/settings/config-sources.ts";
export { createReplicator } from "./create-replicator.ts";
export {
  openReplicator,
  type ReplicatorHandle,
  type ReplicatorNode,
  type StorageOptions,
} from "./open-replicator.ts";
