/**
 * The entry point `nornic-replication/storage`. Renamed exports keep their old names as deprecated
 * aliases.
 */

export { KEY_REUSED } from "../state-machine/idempotency-cache.js";
export {
  type OptionalMembers,
  optionalMembersOf,
  type WriterPortSource,
} from "../state-machine/state-machine-port.js";
export {
  FEATURE_LEVELS,
  /** @deprecated Use `FEATURE_LEVELS`. */
  FEATURE_LEVELS as APPLIES_FROM,
  isFeatureEnabled,
  /** @deprecated Use `isFeatureEnabled`. */
  isFeatureEnabled as isInForce,
  LEVEL_FIRST,
  LEVEL_NEWEST,
  type LevelFeature,
} from "../storage/apply/format-level.js";
export { VERSION_GUARDS } from "../storage/apply/version-guards.js";
export {
  encodeRegionOperation,
  REGION_COMMAND,
  type RegionOperation,
} from "../storage/crdt/codec/region-commands.js";
export {
  type RegionSettings,
  STRATEGIES,
  type StrategyName,
} from "../storage/crdt/codec/region-settings.js";
export type {
  ClosedConflict,
  Conflict,
  ConflictVersion,
} from "../storage/crdt/conflicts/conflict.js";
export type { Image, Resolver } from "../storage/crdt/conflicts/conflict-resolver.js";
export type {
  ConflictNotice,
  ConflictNotifications,
  /** @deprecated Use `ConflictNotifications`. */
  ConflictNotifications as ConflictNews,
} from "../storage/crdt/conflicts/notifications.js";
export type { Choice } from "../storage/crdt/conflicts/resolve-conflict.js";
export { REGION_LIMITS } from "../storage/crdt/limits.js";
export type { ConflictPage, EndedConflict } from "../storage/crdt/store/region-reader.js";
export {
  type CommandKeys,
  edgeKey,
  keysOfCommand,
  nodeKey,
} from "../storage/graph/command-keys.js";
export {
  type DecodedCommand,
  decodeCommand,
  encodeCanonicalOperations,
  /** @deprecated Use `encodeCanonicalOperations`. */
  encodeCanonicalOperations as encodeRepeatable,
  encodeOperations,
  encodeQueryWrites,
  /** @deprecated Use `encodeQueryWrites`. */
  encodeQueryWrites as encodeOfQuery,
} from "../storage/graph/commands.js";
export type {
  Change,
  EdgeQuery,
  Effect,
  GraphCounts,
  GraphEdge,
  GraphNode,
  GraphReader,
  NodeQuery,
  Operation,
  OperationResult,
  Page,
  Precondition,
  Properties,
  PropertyRange,
  PropertyValue,
  PutEdge,
  PutNode,
} from "../storage/graph/graph.js";
export { OPERATION_FIELDS } from "../storage/graph/operation-fields.js";
export { checkBookmark, checkNotLost } from "../storage/graph/queries.js";
export { inspectOperations, validateOperations } from "../storage/graph/validate.js";
export type { GraphSource, SourceEdge, SourceNode } from "../storage/graph-source.js";
export { DEFINITION_TYPES, type SchemaDefinition } from "../storage/index/schema-definition.js";
export {
  containsCommand,
  inspectStore,
  type StoreInfo,
  storeProblem,
} from "../storage/inspect-store.js";
export { STORAGE_LIMITS } from "../storage/limits.js";
export {
  createMemoryStorage,
  type MemoryStorage,
  type MemoryStorageOptions,
} from "../storage/memory/memory-storage.js";
export type {
  CatalogueCounts,
  Evictable,
  ObjectCatalogue,
  ObjectEffect,
  ObjectOperation,
  ObjectResult,
  PendingPut,
  Replica,
  Segment,
  StoredObject,
} from "../storage/objects/catalogue.js";
export { encodeObjectOperation, ObjectCommandType } from "../storage/objects/commands.js";
export { OBJECT_LIMITS } from "../storage/objects/limits.js";
export { ObjectLeases, type ObjectLeasesOptions } from "../storage/objects/object-leases.js";
export type {
  ObjectCatalogueOptions,
  SqliteObjectCatalogue,
} from "../storage/objects/open-object-catalogue.js";
export {
  type EvictionPlan,
  type EvictionRequest,
  /** @deprecated Use `EvictionRequest`. */
  type EvictionRequest as EvictionWish,
  planEviction,
} from "../storage/objects/plan-eviction.js";
export type {
  ConflictReads,
  RegionStorage,
  RegionStorageOptions,
} from "../storage/open-region-storage.js";
export { copyRegionAsGraph, dropRegionTables } from "../storage/revert-region.js";
export { sqliteVersion } from "../storage/sqlite/connection.js";
export { type GraphSnapshot, GraphSnapshots } from "../storage/sqlite/graph/graph-snapshots.js";
export { renameCluster } from "../storage/sqlite/rename-cluster.js";
export { isRegionFileError } from "../storage/sqlite/schema.js";
export type { SqliteStorage, SqliteStorageOptions } from "../storage/sqlite/sqlite-storage.js";
export type {
  RowOverlay,
  UncommittedRow,
  /** @deprecated Use `UncommittedRow`. */
  UncommittedRow as OwnRow,
  UncommittedSteps,
  /** @deprecated Use `UncommittedSteps`. */
  UncommittedSteps as OwnSteps,
} from "../storage/sqlite/tables/row-overlay.js";
export {
  type SqlExtensions,
  SqlReader,
  type SqlRows,
} from "../storage/sqlite/tables/sql-reader.js";
export type { Storage } from "../storage/storage.js";
export { encodeRows, type RowCommand, type RowStep } from "../storage/tables/row-command.js";
export {
  NOTIFICATION_KEYSPACE,
  /** @deprecated Use `NOTIFICATION_KEYSPACE`. */
  NOTIFICATION_KEYSPACE as NOTICE_SPACE,
} from "../storage/tables/row-store.js";
export { serveSharedWriter } from "../storage/threads/serve-shared-writer.js";
export type { WriterWorkerData } from "../storage/threads/worker-messages.js";
export { CallClient, serveCalls } from "../threads/thread-calls.js";
export { openObjectCatalogue, openRegionStorage, openSqliteStorage } from "./open-storage.js";
export { connectStateMachine, serveStateMachine } from "./remote-state-machine.js";
