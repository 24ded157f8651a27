/** The entry point `nornic-replication/storage`. */

export { KEY_REUSED } from "../state-machine/idempotency-cache.ts";
export type { RegionSettings, StrategyName } from "../storage/crdt/codec/region-settings.ts";
export type {
  ClosedConflict,
  Conflict,
  ConflictVersion,
} from "../storage/crdt/conflicts/conflict.ts";
export type { Resolver } from "../storage/crdt/conflicts/conflict-resolver.ts";
export type {
  ConflictNotice,
  ConflictNotifications,
} from "../storage/crdt/conflicts/notifications.ts";
export type { ConflictPage, EndedConflict } from "../storage/crdt/store/region-reader.ts";
export { encodeCanonicalOperations, encodeOperations } from "../storage/graph/commands.ts";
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
} from "../storage/graph/graph.ts";
export { validateOperations } from "../storage/graph/validate.ts";
export type { SchemaDefinition } from "../storage/index/schema-definition.ts";
export {
  createMemoryStorage,
  type MemoryStorage,
  type MemoryStorageOptions,
} from "../storage/memory/memory-storage.ts";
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
} from "../storage/objects/catalogue.ts";
export { encodeObjectOperation } from "../storage/objects/commands.ts";
export {
  type Eviction,
  ObjectLeases,
  type ObjectLeasesOptions,
} from "../storage/objects/object-leases.ts";
export type {
  ObjectCatalogueOptions,
  SqliteObjectCatalogue,
} from "../storage/objects/open-object-catalogue.ts";
export type {
  ConflictReads,
  RegionStorage,
  RegionStorageOptions,
} from "../storage/open-region-storage.ts";
export type { SqliteStorage, SqliteStorageOptions } from "../storage/sqlite/sqlite-storage.ts";
export type { Storage } from "../storage/storage.ts";
export { openObjectCatalogue, openRegionStorage, openSqliteStorage } from "./open-storage.ts";
