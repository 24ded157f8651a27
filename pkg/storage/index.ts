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
export { LEVEL_NEWEST } from "./apply/format-level.js";
export type { CachedRequest } from "./apply/state-engine.js";
export { encodeRegionOperation } from "./crdt/codec/region-commands.js";
export type { Choice } from "./crdt/conflicts/resolve-conflict.js";
export { keysOfCommand } from "./graph/command-keys.js";
export { encodeOperations } from "./graph/commands.js";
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
} from "./graph/graph.js";
export { OPERATION_FIELDS } from "./graph/operation-fields.js";
export type { WriteIntent } from "./graph/write-intent.js";
export type { GraphSource, QuerySource, SourceEdge, SourceNode } from "./graph-source.js";
export { DEFINITION_TYPES, INDEX_TYPES, type SchemaDefinition } from "./index/schema-definition.js";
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
export { createMemoryStorage, type MemoryStorage } from "./memory/memory-storage.js";
export type { ObjectOperation } from "./objects/catalogue.js";
export { encodeObjectOperation } from "./objects/commands.js";

export { openObjectCatalogue } from "./objects/open-object-catalogue.js";

export { type ConflictReads, openRegionStorage } from "./open-region-storage.js";
export { openSqliteStorage } from "./open-sqlite-storage.js";
export { type GraphSnapshot, GraphSnapshots } from "./sqlite/graph/graph-snapshots.js";
export type { SqliteStorage } from "./sqlite/sqlite-storage.js";
export type { RowOverlay, UncommittedRow, UncommittedSteps } from "./sqlite/tables/row-overlay.js";
export { SqlReader, type SqlRows } from "./sqlite/tables/sql-reader.js";
export type { Storage } from "./storage.js";
export { encodeRows, type RowCommand, type RowStep } from "./tables/row-command.js";
export type { WriterWorkerData } from "./threads/worker-messages.js";
export { encodeUserCommand, type UserOperation } from "./users/user-command.js";
