import type {
  ForkedTerm,
  JsonObject,
  JsonValue,
  LogIndex,
  NewHistory,
  Position,
  Term,
} from "../../base/index.ts";
import type { SchemaDefinition } from "../index/schema-definition.ts";
import type { WriteIntent } from "./write-intent.ts";

/** A scalar, list or map. Map keys that begin with `$` need format level 2. */
export type PropertyValue = JsonValue;
export type Properties = JsonObject;

/**
 * A node of the graph. `version` is the log index of its last write, and increases even if the node
 * is deleted and re-created.
 */
export interface GraphNode {
  readonly id: string;
  readonly labels: readonly string[];
  readonly properties: Properties;
  readonly version: LogIndex;
}

export interface GraphEdge {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly type: string;
  readonly properties: Properties;
  readonly version: LogIndex;
}

/**
 * A condition on an entity's version or existence, evaluated against the state before the batch. If
 * the condition is false, the whole batch fails with `VERSION_MISMATCH`.
 */
export type Precondition = { readonly version: number } | { readonly exists: boolean };

/** One step of a write. The operations of a command are applied atomically. */
export type Operation =
  | PutNode
  | {
      readonly op: "patch_node";
      readonly id: string;
      readonly properties?: Properties;
      readonly labels?: readonly string[];
      readonly if?: Precondition;
      readonly intent?: WriteIntent;
    }
  | {
      readonly op: "delete_node";
      readonly id: string;
      readonly detach?: boolean;
      readonly intent?: WriteIntent;
      readonly if?: Precondition;
    }
  | PutEdge
  | {
      readonly op: "patch_edge";
      readonly id: string;
      readonly properties: Properties;
      readonly if?: Precondition;
      readonly intent?: WriteIntent;
    }
  | {
      readonly op: "delete_edge";
      readonly id: string;
      readonly if?: Precondition;
      readonly intent?: WriteIntent;
    }
  | Increment<"increment_node">
  | Increment<"increment_edge">
  | Touch<"touch_node">
  | Touch<"touch_edge">
  | Note
  | CheckNodes
  | CheckEdges
  | { readonly op: "create_index"; readonly label: string; readonly property: string }
  | { readonly op: "drop_index"; readonly label: string; readonly property: string }
  | ({ readonly op: "create_schema" } & SchemaDefinition)
  | { readonly op: "drop_schema"; readonly name: string };

export interface PutNode {
  readonly op: "put_node";
  readonly id: string;
  readonly labels?: readonly string[];
  readonly properties?: Properties;
  readonly if?: Precondition;
  readonly intent?: WriteIntent;
}

export interface PutEdge {
  readonly op: "put_edge";
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly type: string;
  readonly properties?: Properties;
  readonly if?: Precondition;
  readonly intent?: WriteIntent;
}

/** Adds an integer to an integer property. A missing property counts as 0. */
interface Increment<Op extends string> {
  readonly op: Op;
  readonly id: string;
  readonly property: string;
  readonly by: number;
  readonly if?: Precondition;
}

/**
 * Advances an entity's version without changing its content, so that concurrent writes with a
 * version precondition fail.
 */
interface Touch<Op extends string> {
  readonly op: Op;
  readonly id: string;
  readonly if?: Precondition;
  readonly intent?: WriteIntent;
}

/**
 * Validates an earlier read, for optimistic concurrency control. The read is repeated against the
 * state before the batch. It must match exactly `count` records, none newer than `version`, or the
 * batch fails with `VERSION_MISMATCH`.
 */
interface Check {
  readonly op: "check";
  readonly count: number;
  readonly version: number;
}

/** Validates a read of the nodes with a label and a property value. */
export interface CheckNodes extends Check {
  readonly label: string;
  readonly property: string;
  readonly value: PropertyValue;
}

/** Validates a read of a node's edges. */
export interface CheckEdges extends Check {
  readonly node: string;
  readonly direction: EdgeQuery["direction"];
  readonly type?: string;
}

/**
 * An operation that changes no data and only stores a caller-supplied string in the command's
 * result. A retry of the request gets that string back from the idempotency cache.
 */
interface Note {
  readonly op: "note";
  readonly text: string;
}

/** The result of one operation. `version` is 0 for a deletion. */
export interface OperationResult {
  readonly op: Operation["op"];
  readonly id: string;
  readonly outcome: "created" | "updated" | "deleted" | "unchanged";
  readonly version: number;
  /** The new value after an increment. */
  readonly value?: number;
  /** The text of a `note` operation. */
  readonly text?: string;
}

/** One change made by a command, as published in the change stream. Carries the after image. */
export type Effect =
  | { readonly kind: "node_put"; readonly node: GraphNode; readonly created: boolean }
  | { readonly kind: "node_deleted"; readonly id: string }
  | { readonly kind: "edge_put"; readonly edge: GraphEdge; readonly created: boolean }
  | { readonly kind: "edge_deleted"; readonly id: string }
  | NotificationEffect
  | ({ readonly kind: "schema_created" | "schema_dropped" } & SchemaDefinition)
  | {
      readonly kind: "index_created" | "index_dropped";
      readonly label: string;
      readonly property: string;
    };

/** A notification sent with SQL `NOTIFY`. */
export interface NotificationEffect {
  readonly kind: "notified";
  readonly channel: string;
  readonly payload: string;
  /** Process id of the sending connection. */
  readonly processId: number;
}

export interface Change<E = Effect> {
  readonly index: LogIndex;
  /**
   * Identifies the log timeline (as in PostgreSQL) that `index` belongs to. It is 0 unless the
   * store was restored or a failover may have lost entries.
   */
  readonly term: Term;
  readonly requestId: string;
  readonly effects: readonly E[];
}

/**
 * A range condition on a property. A bound matches only values of its own type, except that a
 * string bound is parsed when compared with a date.
 */
export interface PropertyRange {
  readonly property: string;
  readonly gt?: PropertyValue | undefined;
  readonly gte?: PropertyValue | undefined;
  readonly lt?: PropertyValue | undefined;
  readonly lte?: PropertyValue | undefined;
  /**
   * If true, the bounds are untyped strings, as in a URL, and are converted to the type of each
   * value they are compared with.
   */
  readonly isUntyped?: boolean | undefined;
}

export interface PageSize {
  readonly limit: number;
  /** A page with more characters fails with `TOO_LARGE`, before it is decoded. */
  readonly charsMax?: number | undefined;
}

export interface NodeQuery {
  /** Returns only these nodes, in this order, skipping missing ones. At most 10,000 ids. */
  readonly ids?: readonly string[] | undefined;
  readonly label?: string | undefined;
  /** Equality conditions, combined with AND. 1 equals 1.0, but not "1" or true. */
  readonly where?:
    | readonly {
        readonly property: string;
        readonly value: PropertyValue;
        /** A second accepted value: the property may equal either `value` or this one. */
        readonly or?: PropertyValue | undefined;
      }[]
    | undefined;
  /** Range conditions, combined with AND. */
  readonly ranges?: readonly PropertyRange[] | undefined;
  /** Sorts like openCypher's `ORDER BY`: nodes without the property come last. Default: by id. */
  readonly orderBy?:
    | { readonly property: string; readonly descending?: boolean | undefined }
    | undefined;
  /** Also returns the number of matches across all pages, in `Page.total`. */
  readonly count?: boolean | undefined;
  /** Maximum number of nodes in the page, from 1 to 10,000. */
  readonly limit: number;
  /** The `cursor` of the previous page. */
  readonly cursor?: string | undefined;
}

/** A page of results, by default ordered by the UTF-8 bytes of their ids. */
export interface Page<T> {
  readonly items: readonly T[];
  /** Number of matches across all pages, if `count` was requested. */
  readonly total?: number | undefined;
  /** Pass this in the next query to get the next page. Absent on the last page. */
  readonly cursor?: string | undefined;
}

export interface EdgeQuery {
  readonly nodeId: string;
  readonly direction: "out" | "in" | "both";
  readonly type?: string | undefined;
  readonly limit: number;
  readonly cursor?: string | undefined;
}

export interface GraphCounts {
  readonly nodes: number;
  readonly edges: number;
}

/**
 * Reads of the graph. Each call sees one consistent state at or after the log position `atLeast`. A
 * call may wait for the writer's open transaction to commit, but never for replication. To wait for
 * replication, call `Replicator.read` first.
 */
export interface GraphReader {
  /** @param charsMax - a larger entity may fail with `TOO_LARGE`, before it is decoded */
  getNode(id: string, atLeast: Position, charsMax?: number): Promise<GraphNode | undefined>;
  getEdge(id: string, atLeast: Position, charsMax?: number): Promise<GraphEdge | undefined>;
  findNodes(query: NodeQuery & PageSize, atLeast: Position): Promise<Page<GraphNode>>;
  findEdges(query: EdgeQuery & PageSize, atLeast: Position): Promise<Page<GraphEdge>>;
  counts(atLeast: Position): Promise<GraphCounts>;
  /**
   * Returns the property indexes that were created without a name, ordered by label and property.
   */
  indexes(
    atLeast: Position,
  ): Promise<readonly { readonly label: string; readonly property: string }[]>;
  /**
   * Up to `limit` changes with an index above `after`, oldest first. A change can be passed as
   * `after`.
   * @param charsMax - ends the batch early; a larger first change may fail with `TOO_LARGE`
   * @throws ReplicationError `COMPACTED` if those changes are no longer retained, or `after`
   * predates a restore or was lost in a failover
   */
  changes(after: LogIndex | Position, limit: number, charsMax?: number): Promise<readonly Change[]>;
  /** The log position at which each timeline of this store begins. */
  histories?(atLeast: Position): Promise<readonly NewHistory[]>;
  /**
   * Returns the first log index of every leader term since the first failover that may have lost
   * entries. Used to detect that a log position sent by a client refers to a lost entry.
   */
  forks?(atLeast: Position): Promise<readonly ForkedTerm[]>;
}
