/**
 * The replicated state machines: the graph with its SQL tables, and the object catalogue.
 *
 * A committed entry is decoded and deduplicated by `StateEngine` (apply/). The model's rules
 * (graph/, tables/, objects/, crdt/) evaluate it into a write set, check constraints (index/), and
 * commit the write set to a store (sqlite/, memory/), which may run in worker threads (threads/).
 * Reads use snapshots of the committed data.
 *
 * Invariants:
 * - Results and state depend only on the log, not on batching, restarts or clocks.
 * - A command is atomic. A refusal is a stored result, identical on every replica.
 * - Data and applied position commit together; a lost commit is replayed from the WAL.
 * - Every record has a hash. Reads verify it, and replicas compare the sums (integrity/).
 */

export type { User } from "../base/user-roles.js";
export { USER_ROLES, type UserRole } from "../base/user-roles.js";
export { decodeEnvelope } from "../replication/command-envelope.js";
export { KEY_REUSED } from "../state-machine/idempotency-cache.js";
export {
  connectStateMachine,
  type LocalAcknowledgement,
  type OptionalMembers,
  optionalMembersOf,
  serveStateMachine,
  type WriterPortSource,
} from "../state-machine/state-machine-port.js";
export type { CallPort, SerializedError } from "../threads/thread-calls.js";
export {
  CallClient,
  deserializeError,
  serializeError,
  serveCalls,
} from "../threads/thread-calls.js";
export {
  FEATURE_LEVELS,
  isFeatureEnabled,
  LEVEL_FIRST,
  LEVEL_NEWEST,
  type LevelFeature,
} from "./apply/format-level.js";
export { onlyDeletes } from "./apply/only-deletes.js";
export type { CachedRequest } from "./apply/state-engine.js";
export { VERSION_GUARDS } from "./apply/version-guards.js";
export { LOW_LATENCY_TUNING } from "./cache/read-cache.js";
export { shardOf, valueKey } from "./canonical.js";
export {
  encodeRegionOperation,
  REGION_COMMAND,
  type RegionOperation,
  readRegionOperation,
} from "./crdt/codec/region-commands.js";
export {
  type RegionSettings,
  STRATEGIES,
  type StrategyName,
} from "./crdt/codec/region-settings.js";
export type { ClosedConflict, Conflict, ConflictVersion } from "./crdt/conflicts/conflict.js";
export type { Image, Resolver } from "./crdt/conflicts/conflict-resolver.js";
export type { ConflictNotice, ConflictNotifications } from "./crdt/conflicts/notifications.js";
export type { Choice } from "./crdt/conflicts/resolve-conflict.js";
export { REGION_LIMITS } from "./crdt/limits.js";
export type { ConflictPage, EndedConflict } from "./crdt/store/region-reader.js";
export { type CommandKeys, edgeKey, keysOfCommand, nodeKey } from "./graph/command-keys.js";
export {
  type DecodedCommand,
  decodeCommand,
  encodeCanonicalOperations,
  encodeOperations,
  encodePackedOperations,
  encodeQueryWrites,
  readCommand,
} from "./graph/commands.js";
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
} from "./graph/graph.js";
export { OPERATION_FIELDS } from "./graph/operation-fields.js";
export { mayHaveFloats } from "./graph/packed-operations.js";
export { readAtBookmark } from "./graph/queries.js";
export { inspectOperations, validateOperations } from "./graph/validate.js";
export type { WriteIntent } from "./graph/write-intent.js";
export type { GraphSource, QuerySource, SourceEdge, SourceNode } from "./graph-source.js";
export {
  type AnalyzerName,
  analyzerOf,
  canonicalConfig,
  configProblem,
  type IndexConfig,
  isSearchIndexType,
  type SearchIndexType,
} from "./index/index-config.js";
export { wrongTypeOf } from "./index/membership.js";
export { canonicalPropertyType, PROPERTY_TYPES_TEXT } from "./index/property-types.js";
export {
  DEFINITION_TYPES,
  entityOf,
  FULLTEXT_NAMES_MAX,
  hasEntries,
  INDEX_TYPES,
  isExtended,
  labelsOf,
  type SchemaDefinition,
  toDefinition,
} from "./index/schema-definition.js";
export { duplicateMessage, missingMessage, wrongTypeMessage } from "./index/violation-messages.js";
export { containsCommand, inspectStore, type StoreInfo, storeProblem } from "./inspect-store.js";
export type {
  ColumnReader,
  EntityTable,
  Key,
  KeyedEdge,
  KeyedGraph,
  KeyPage,
  Links,
  SearchIndex,
} from "./keyed-graph.js";
export { STORAGE_LIMITS } from "./limits.js";
export {
  createMemoryStorage,
  type MemoryStorage,
  type MemoryStorageOptions,
} from "./memory/memory-storage.js";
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
} from "./objects/catalogue.js";
export { encodeObjectOperation, ObjectCommandType } from "./objects/commands.js";
export { OBJECT_LIMITS } from "./objects/limits.js";
export { ObjectLeases, type ObjectLeasesOptions } from "./objects/object-leases.js";
export {
  type ObjectCatalogueOptions,
  openObjectCatalogue,
  type SqliteObjectCatalogue,
} from "./objects/open-object-catalogue.js";
export {
  type EvictionPlan,
  type EvictionRequest,
  planEviction,
} from "./objects/plan-eviction.js";
export {
  type ConflictReads,
  openRegionStorage,
  type RegionStorage,
  type RegionStorageOptions,
} from "./open-region-storage.js";
export { openSqliteStorage } from "./open-sqlite-storage.js";
export { copyRegionAsGraph, dropRegionTables } from "./revert-region.js";
export { sqliteVersion } from "./sqlite/connection.js";
export { type GraphSnapshot, GraphSnapshots } from "./sqlite/graph/graph-snapshots.js";
export { renameCluster } from "./sqlite/rename-cluster.js";
export { isRegionFileError } from "./sqlite/schema.js";
export type { SqliteStorage, SqliteStorageOptions } from "./sqlite/sqlite-storage.js";
export { RowCounter, type RowCounts } from "./sqlite/tables/row-counter.js";
export type { RowOverlay, UncommittedRow, UncommittedSteps } from "./sqlite/tables/row-overlay.js";
export { type SqlExtensions, SqlReader, type SqlRows } from "./sqlite/tables/sql-reader.js";
export type { Storage } from "./storage.js";
export { keepingLayout, revertLayout } from "./store-layout.js";
export { decodeRows, encodeRows, type RowCommand, type RowStep } from "./tables/row-command.js";
export { NOTIFICATION_KEYSPACE } from "./tables/row-store.js";
export { serveSharedWriter } from "./threads/serve-shared-writer.js";
export type { WriterWorkerData } from "./threads/worker-messages.js";
export {
  encodeUserCommand,
  USER_OPERATIONS_MAX,
  type UserOperation,
} from "./users/user-command.js";
export { UserWriteSet } from "./users/user-write-set.js";
