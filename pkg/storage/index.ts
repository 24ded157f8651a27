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

export type { User } from "../base/user-roles.ts";
export { LEVEL_NEWEST } from "./apply/format-level.ts";
export type { CachedRequest } from "./apply/state-engine.ts";
export { encodeRegionOperation } from "./crdt/codec/region-commands.ts";
export type { Choice } from "./crdt/conflicts/resolve-conflict.ts";
export { keysOfCommand } from "./graph/command-keys.ts";
export { encodeOperations } from "./graph/commands.ts";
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
} from "./graph/graph.ts";
export { OPERATION_FIELDS } from "./graph/operation-fields.ts";
export type { WriteIntent } from "./graph/write-intent.ts";
export type { GraphSource, QuerySource, SourceEdge, SourceNode } from "./graph-source.ts";
export { DEFINITION_TYPES, INDEX_TYPES, type SchemaDefinition } from "./index/schema-definition.ts";
export type {
  ColumnReader,
  EntityTable,
  Key,
  KeyedEdge,
  KeyedGraph,
  KeyPage,
  Links,
  SearchIndex,
} from "./keyed-graph.ts";
export { STORAGE_LIMITS } from "./limits.ts";
export { createMemoryStorage, type MemoryStorage } from "./memory/memory-storage.ts";
export type { ObjectOperation } from "./objects/catalogue.ts";
export { encodeObjectOperation } from "./objects/commands.ts";

export { openObjectCatalogue } from "./objects/open-object-catalogue.ts";

export { type ConflictReads, openRegionStorage } from "./open-region-storage.ts";
export { openSqliteStorage } from "./open-sqlite-storage.ts";
export { type GraphSnapshot, GraphSnapshots } from "./sqlite/graph/graph-snapshots.ts";
export type { SqliteStorage } from "./sqlite/sqlite-storage.ts";
export type { RowOverlay, UncommittedRow, UncommittedSteps } from "./sqlite/tables/row-overlay.ts";
export { SqlReader, type SqlRows } from "./sqlite/tables/sql-reader.ts";
export type { Storage } from "./storage.ts";
export { encodeRows, type RowCommand, type RowStep } from "./tables/row-command.ts";
export type { WriterWorkerData } from "./threads/worker-messages.ts";
export { encodeUserCommand, type UserOperation } from "./users/user-command.ts";
