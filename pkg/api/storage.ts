/** The entry point `nornic-replication/storage`. */

export { KEY_REUSED } from "../state-machine/idempotency-cache.js";
export type { RegionSettings, StrategyName } from "../storage/crdt/codec/region-settings.js";
export type {
  ClosedConflict,
  Conflict,
  ConflictVersion,
} from "../storage/crdt/conflicts/conflict.js";
export type { Resolver } from "../storage/crdt/conflicts/conflict-resolver.js";
export type {
  ConflictNotice,
  ConflictNotifications,
} from "../storage/crdt/conflicts/notifications.js";
export type { ConflictPage, EndedConflict } from "../storage/crdt/store/region-reader.js";
export { encodeCanonicalOperations, encodeOperations } from "../storage/graph/commands.js";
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
export { validateOperations } from "../storage/graph/validate.js";
export type { SchemaDefinition } from "../storage/index/schema-definition.js";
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
export { encodeObjectOperation } from "../storage/objects/commands.js";
export {
  type Eviction,
  ObjectLeases,
  type ObjectLeasesOptions,
} from "../storage/objects/object-leases.js";
export type {
  ObjectCatalogueOptions,
  SqliteObjectCatalogue,
} from "../storage/objects/open-object-catalogue.js";
export type {
  ConflictReads,
  RegionStorage,
  RegionStorageOptions,
} from "../storage/open-region-storage.js";
export type { SqliteStorage, SqliteStorageOptions } from "../storage/sqlite/sqlite-storage.js";
export type { Storage } from "../storage/storage.js";
export { openObjectCatalogue, openRegionStorage, openSqliteStorage } from "./open-storage.js";
