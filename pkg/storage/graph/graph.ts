import type {
  ForkedTerm,
  JsonObject,
  JsonValue,
  LogIndex,
  NewHistory,
  Position,
  Term,
} from "../../base/index.js";
import type { SchemaDefinition } from "./schema-definition.js";

/** A scalar, a list or a map of such; map keys that begin with `$` need format level 2. */
export type PropertyValue = JsonValue;
export type Properties = JsonObject;

/** `version` is the log index of the last write to it: it only grows, also over delete and create. */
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

/** Checked before anything of the batch takes effect; a miss fails it with `VERSION_MISMATCH`. */
export type Precondition = { readonly version: number } | { readonly exists: boolean };

/** One step of a write. A command holds one or more; they take effect all together or not at all. */
export type Operation =
  | PutNode
  | {
      readonly op: "patch_node";
      readonly id: string;
      readonly properties?: Properties;
      readonly labels?: readonly string[];
      readonly if?: Precondition;
    }
  | {
      readonly op: "delete_node";
      readonly id: string;
      readonly detach?: boolean;
      readonly if?: Precondition;
    }
  | PutEdge
  | {
      readonly op: "patch_edge";
      readonly id: string;
      readonly properties: Properties;
      readonly if?: Precondition;
    }
  | { readonly op: "delete_edge"; readonly id: string; readonly if?: Precondition }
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
}

export interface PutEdge {
  readonly op: "put_edge";
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly type: string;
  readonly properties?: Properties;
  readonly if?: Precondition;
}

/** Adds a whole number to a property, which is a whole number or missing, which counts as 0. */
interface Increment<Op extends string> {
  readonly op: Op;
  readonly id: string;
  readonly property: string;
  readonly by: number;
  readonly if?: Precondition;
}

/** Moves the version and leaves the content as it is: whoever has read the old version is refused. */
interface Touch<Op extends string> {
  readonly op: Op;
  readonly id: string;
  readonly if?: Precondition;
}

/**
 * Holds when the same read, made before anything of the batch takes effect, finds as many as `count`
 * and none with a version above `version`; a miss fails the batch with `VERSION_MISMATCH`.
 */
interface Check {
  readonly op: "check";
  readonly count: number;
  readonly version: number;
}

/** The nodes with that label and that value. */
export interface CheckNodes extends Check {
  readonly label: string;
  readonly property: string;
  readonly value: PropertyValue;
}

/** The edges at that node. */
export interface CheckEdges extends Check {
  readonly node: string;
  readonly direction: EdgeQuery["direction"];
  readonly type?: string;
}

/** Changes nothing: its text is in the result, and so in that of a repeated request. */
interface Note {
  readonly op: "note";
  readonly text: string;
}

/** What one step did, in the remembered result. `version` 0 for deletions. */
export interface OperationResult {
  readonly op: Operation["op"];
  readonly id: string;
  readonly outcome: "created" | "updated" | "deleted" | "unchanged";
  readonly version: number;
  /** What an increment has come to. */
  readonly value?: number;
  /** Of a note. */
  readonly text?: string;
}

/** One thing that a command changed, for the change stream; properties as they are afterwards. */
export type Effect =
  | { readonly kind: "node_put"; readonly node: GraphNode; readonly created: boolean }
  | { readonly kind: "node_deleted"; readonly id: string }
  | { readonly kind: "edge_put"; readonly edge: GraphEdge; readonly created: boolean }
  | { readonly kind: "edge_deleted"; readonly id: string }
  | NoticeEffect
  | ({ readonly kind: "schema_created" | "schema_dropped" } & SchemaDefinition)
  | {
      readonly kind: "index_created" | "index_dropped";
      readonly label: string;
      readonly property: string;
    };

/** What NOTIFY has sent. */
export interface NoticeEffect {
  readonly kind: "notified";
  readonly channel: string;
  readonly payload: string;
  /** Of the connection that sent it. */
  readonly processId: number;
}

export interface Change<E = Effect> {
  readonly index: LogIndex;
  /** Of the history that the index counts in; 0 unless the store has gone on from a copy. */
  readonly term: Term;
  readonly requestId: string;
  readonly effects: readonly E[];
}

/** Only a value of the same type is within it; a text that is compared with a date means one. */
export interface PropertyRange {
  readonly property: string;
  readonly gt?: PropertyValue | undefined;
  readonly gte?: PropertyValue | undefined;
  readonly lt?: PropertyValue | undefined;
  readonly lte?: PropertyValue | undefined;
  /** Bounds are texts as an address has them: they mean a value of the type that they meet. */
  readonly isUntyped?: boolean | undefined;
}

export interface NodeQuery {
  /** Only these, in this order; who is not there is left out. At most 10,000. */
  readonly ids?: readonly string[] | undefined;
  readonly label?: string | undefined;
  /** All must be equal; 1 and 1.0 are the same number, 1 and "1" and true are not. */
  readonly where?:
    | readonly {
        readonly property: string;
        readonly value: PropertyValue;
        /** Another value that will do. */
        readonly or?: PropertyValue | undefined;
      }[]
    | undefined;
  /** All must hold. */
  readonly ranges?: readonly PropertyRange[] | undefined;
  /** Instead of by id; as `ORDER BY` of openCypher, so that who lacks the property comes last. */
  readonly orderBy?:
    | { readonly property: string; readonly descending?: boolean | undefined }
    | undefined;
  /** Says in `Page.total` how many there are on all pages. */
  readonly count?: boolean | undefined;
  /** 1 to 10,000. */
  readonly limit: number;
  /** From `Page.cursor`: go on after it. */
  readonly cursor?: string | undefined;
}

/** In ascending order of id (by UTF-8 bytes). */
export interface Page<T> {
  readonly items: readonly T[];
  /** Of all pages, if it was asked for. */
  readonly total?: number | undefined;
  /** Missing on the last page. */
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
 * Reads of the graph. Every answer is one consistent state at or after `atLeast`: a reader that is
 * behind it waits for an open transaction to be committed, never for replication (that is what
 * `Replicator.read` is for).
 */
export interface GraphReader {
  getNode(id: string, atLeast: Position): Promise<GraphNode | undefined>;
  getEdge(id: string, atLeast: Position): Promise<GraphEdge | undefined>;
  findNodes(query: NodeQuery, atLeast: Position): Promise<Page<GraphNode>>;
  findEdges(query: EdgeQuery, atLeast: Position): Promise<Page<GraphEdge>>;
  counts(atLeast: Position): Promise<GraphCounts>;
  /** Declared indexes, by label, then property. */
  indexes(
    atLeast: Position,
  ): Promise<readonly { readonly label: string; readonly property: string }[]>;
  /**
   * Changes with an index above `after`, oldest first, at most `limit`. A change is a position, too.
   * @throws ReplicationError `COMPACTED` when changes after it are no longer kept, or it is a
   * position of another history
   */
  changes(after: LogIndex | Position, limit: number): Promise<readonly Change[]>;
  /** Those that began in this store's log; missing: it cannot tell. */
  histories?(atLeast: Position): Promise<readonly NewHistory[]>;
  /** Terms since the first failover that may have lost entries; missing: it cannot tell. */
  forks?(atLeast: Position): Promise<readonly ForkedTerm[]>;
}
