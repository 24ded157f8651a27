import type { Analyzer, PostingsSource } from "./fulltext/index.ts";
import type { Similarity, Value, VectorQuery } from "./values/index.ts";

/**
 * The positive integer that identifies a node or a relationship in one store. Keys differ between
 * replicas, and never reach the log or a client.
 */
export type Key = number;

export type EntityKind = "node" | "edge";

/** Stands for every relationship type where the key of one type is expected. */
export const ANY_TYPE = -1;

/**
 * A read snapshot of the graph by local keys, for the query executor. Whether a read is served by
 * the cache or by SQLite changes neither its result nor the order.
 */
export interface KeyedGraph {
  /** Keys from two snapshots are comparable only if this is equal. A restore changes it. */
  readonly generation: number;
  /** No entity of the snapshot has a greater version. */
  readonly version: number;
  readonly nodes: EntityTable<SourceNode>;
  readonly edges: EntityTable<KeyedEdge>;
  readonly statistics: Statistics;
  /** Identifies this snapshot for `changesSince` of a later one in the same generation. */
  changePosition(): ChangePosition;
  /**
   * The entities that commits have created, changed or deleted since an earlier snapshot.
   * @returns undefined if they are no longer known, or more than `keysMax`
   */
  changesSince(position: ChangePosition, keysMax: number): readonly ChangedKeys[] | undefined;
  labels(node: Key): readonly string[];
  /** The type of a relationship, as a list of one. Equal lists are usually the same object. */
  types(edge: Key): readonly string[];
  /** The key of a relationship's source or target. */
  end(edge: Key, end: "source" | "target"): Key;
  /** The id of that node. */
  endId(edge: Key, end: "source" | "target"): string;
  /** The number that stands for a relationship type; 0 if the store has never had it. */
  typeKey(type: string): number;
  /** The nodes with a label, or all nodes, in key order. */
  scanNodes(label: string | undefined, after: Key, limit: number): KeyPage<Key>;
  /** Relationships in key order, as three keys each: relationship, source and target. */
  scanEdges(type: string | undefined, after: Key, limit: number): KeyPage<Key>;
  /** Like `scanEdges`, without the ends, for a statement that reads the properties of them all. */
  scanEdgeKeys(type: string | undefined, after: Key, limit: number): KeyPage<Key>;
  /**
   * Sets `into` to a node's relationships in one direction, ordered by type, other end and key.
   * If `into.next` is then set, a further call continues there.
   */
  links(node: Key, type: number, isOutgoing: boolean, into: Links): void;
  /** A property as packed vectors. */
  vectors(entity: EntityKind, property: string): VectorColumn;
  vectorIndex(name: string): VectorIndex | undefined;
  /** The relationships from one node to another. */
  between(source: Key, type: number, target: Key): readonly Key[];
  /** The entities whose indexed property equals a value, given as canonical JSON. */
  seek(
    index: SearchIndex,
    value: string,
    after: string | undefined,
    limit: number,
  ): KeyPage<string>;
  range(
    index: SearchIndex,
    seek: RangeSeek,
    after: RangeEntry | undefined,
    limit: number,
  ): KeyPage<RangeEntry>;
  /** Passes over entries of a range. @returns the last of them; undefined if it has fewer */
  skipEntries(
    seek: RangeSeek,
    after: RangeEntry | undefined,
    count: number,
  ): RangeEntry | undefined;
  /** The entities whose id has one of these hashes as its `numericId`. A page reads `limit` ids. */
  seekHashedIds(
    entity: EntityKind,
    hashes: ReadonlySet<number>,
    after: Key | undefined,
    limit: number,
  ): KeyPage<Key>;
  /** The full-text index of that name, also during its backfill. */
  fulltext(name: string): FulltextIndex | undefined;
}

export interface ChangePosition {
  readonly sequence: number;
}

/** The keys that one commit has changed. */
export interface ChangedKeys {
  readonly nodes: ArrayLike<Key>;
  readonly edges: ArrayLike<Key>;
}

export interface KeyedEdge extends SourceEdge {
  readonly source: Key;
  readonly target: Key;
}

export interface EntityTable<Entity> {
  find(id: string): Key | undefined;
  record(key: Key): Entity | undefined;
  id(key: Key): string;
  /** Ask for all columns of a statement first, so that they are loaded in one pass. */
  column(property: string): ColumnReader;
  /** The lists that `labels` or `types` gives. */
  readonly labelColumn: ColumnReader;
  /** Counts the records that have been read singly from the store. */
  loads(): number;
}

/** A larger value is not cached, but read from the store each time. */
export const COLUMN_VALUE_BYTES_MAX = 1_024;

export interface ColumnReader {
  /** Null if the entity lacks the property. */
  get(key: Key): Value;
  /**
   * Reads the values of the first `count` keys. A null key gives null.
   * @returns false, having read only some, if one exceeds `COLUMN_VALUE_BYTES_MAX`
   */
  getAll(keys: readonly (Key | null)[], count: number, into: Value[]): boolean;
}

export interface VectorColumn {
  /** 0 if the property is not a vector. */
  dimensions(key: Key): number;
  /** NaN if the property is not a vector that the query can be compared with. */
  score(key: Key, query: VectorQuery): number;
  /**
   * Scores one page of the entities with a label or type.
   * @param from - 0, or the `next` of the page before
   */
  scan(name: string, from: Key, query: VectorQuery): ScoredKeys;
}

export interface ScoredKeys {
  readonly keys: readonly Key[];
  readonly scores: Float64Array;
  /** Undefined on the last page. */
  readonly next: Key | undefined;
}

/** It has no entries: a search reads the vectors themselves. */
export interface VectorIndex {
  readonly entity: EntityKind;
  /** The label, or the relationship type. */
  readonly label: string;
  readonly property: string;
  /** Undefined if it has vectors of any length. */
  readonly dimensions: number | undefined;
  readonly similarity: Similarity;
}

/** A page may be empty before the end. */
export interface KeyPage<Cursor> {
  readonly keys: readonly Key[];
  /** Undefined on the last page. */
  readonly after: Cursor | undefined;
}

/** A range of two parallel arrays, which never change. */
export interface Links {
  edges: ArrayLike<Key>;
  /** The node at the other end of each relationship. */
  ends: ArrayLike<Key>;
  from: number;
  to: number;
  /** The type, other end and key of the last relationship, if more may follow. */
  next: readonly [number, Key, Key] | undefined;
}

/** An index whose backfill is complete. */
export interface SearchIndex {
  readonly id: number;
  readonly entity: EntityKind;
  /** The label, or the relationship type. */
  readonly label: string;
  readonly properties: readonly string[];
  readonly isUnique: boolean;
  /** Whether it serves range scans. An index on one property always serves `seek`. */
  readonly isOrdered: boolean;
}

export interface FulltextIndex {
  readonly entity: EntityKind;
  /** It covers the entities with any of these labels or types. */
  readonly labels: readonly string[];
  readonly properties: readonly string[];
  readonly analyzer: Analyzer;
  readonly postings: PostingsSource;
}

/** What the planner knows about a snapshot. Reading it is no part of a transaction's read set. */
export interface Statistics {
  /** Changes whenever `indexes` does. */
  readonly schemaSignature: string;
  readonly indexes: readonly SearchIndex[];
  /** The nodes with a label or the relationships of a type; all of them without a name. */
  count(entity: EntityKind, name?: string): number;
  /** The estimated number of entities that share one key of the index. */
  rowsPerValue(index: SearchIndex): number;
  /** The estimated share of a type's relationships, or of all, whose source or target has the label. */
  endShare(type: string | undefined, end: "source" | "target", label: string): number;
  /** The labels that the source or target of a type's relationships seems always to have. */
  endLabels(type: string, end: "source" | "target"): readonly string[];
  /** The estimated probability that two relationships of a type have the same source or target. */
  concentration(type: string, end: "source" | "target"): number;
  /** The `sampleKey` of a property in some nodes of a label, or that of null where it is missing. */
  values(label: string, property: string): readonly string[];
}

export interface SourceNode {
  readonly id: string;
  readonly labels: readonly string[];
  /** Canonical JSON object. */
  readonly properties: string;
  /** Log index of the last write to the node. */
  readonly version: number;
}

export interface SourceEdge {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly type: string;
  readonly properties: string;
  readonly version: number;
}

/**
 * A key range. Keys concatenate the `sortKey` of each property and are truncated to
 * `SORT_KEY_BYTES_KEPT`, so the scan returns a superset and the caller must recheck.
 */
export interface RangeSeek {
  /** The id of the ordered entries, which is the negated id of their index. */
  readonly index: number;
  readonly from: Uint8Array;
  /** Exclusive upper bound. */
  readonly to: Uint8Array;
  readonly isDescending: boolean;
}

export interface RangeEntry {
  readonly key: Uint8Array;
  readonly id: string;
}

/** The first position in a sorted range whose key is not less than `key`. */
export function lowerBound(keys: ArrayLike<number>, key: number, from: number, to: number): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as number) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
