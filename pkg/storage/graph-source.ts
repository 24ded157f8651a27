import type { SchemaDefinition } from "./index/schema-definition.ts";
import type { KeyedGraph, RangeEntry, RangeSeek, SourceEdge, SourceNode } from "./keyed-graph.ts";

export type { RangeEntry, RangeSeek, SourceEdge, SourceNode };

/**
 * A read snapshot of the graph, for the query executor. All methods are synchronous and leave no
 * statement open, so a caller may stop after any page. Properties are returned as canonical JSON so
 * that a query parses only those it uses.
 */
export interface GraphSource {
  /** The same snapshot by local keys. */
  readonly keyed: KeyedGraph;
  node(id: string): SourceNode | undefined;
  edge(id: string): SourceEdge | undefined;
  /** Returns a page of nodes, ordered by id. */
  nodes(page: PageRequest): readonly SourceNode[];
  nodesByLabel(label: string, page: PageRequest): readonly SourceNode[];
  /**
   * Index lookup of the nodes with a label and a property value.
   * @returns undefined if no usable index covers the label and property; scan the label instead
   */
  nodesByValue(seek: ValueSeek, page: PageRequest): readonly SourceNode[] | undefined;
  /**
   * Returns outgoing edges, then incoming ones; a self-loop appears once, as outgoing. Each
   * direction is ordered by id or, with a type filter, by the other endpoint's id and then by id.
   */
  edgesOf(nodeId: string, filter: EdgeFilter, page: EdgePageRequest): readonly SourceEdge[];
  edges(type: string | undefined, page: PageRequest): readonly SourceEdge[];
  countNodes(label?: string): number;
  countEdges(type?: string): number;
  labels(): readonly string[];
  edgeTypes(): readonly string[];
  propertyKeys(): readonly string[];
  /** Whether any node or edge has the property. Returning false requires a full scan. */
  usesProperty(key: string): boolean;
  /** Single-property indexes on nodes, named or unnamed. */
  indexes(): readonly SourceIndex[];
  /** Property names are escaped by `storedName`. */
  unnamedIndexes(): readonly SourceIndex[];
  /** Named indexes and constraints. A leading `$` in a property name is doubled, as in storage. */
  definitions(): readonly SchemaDefinition[];
  /** Indexes whose backfill is in progress. */
  filling(): readonly BackfillProgress[];
  /** Statistics of a named index; undefined until its backfill is complete. */
  indexed(name: string): IndexStats | undefined;
  /**
   * The ids of the nodes or relationships that have a key in a named index or constraint, ascending.
   * None while the index is being backfilled.
   * @param key - the `valueKey` of the value, or of the list of values for several properties
   */
  indexedIds(name: string, key: string, limit: number): readonly string[];
  /** Fully built indexes on nodes that support range scans. */
  orderedIndexes(): readonly OrderedIndex[];
  /** Range scan, ordered by index key and then by node id. */
  nodesByRange(seek: RangeSeek, page: RangePageRequest): RangePage;
  /**
   * Whether a multi-region store has metadata for this id, such as a tombstone or a hidden
   * relationship. A new entity with the id would inherit from it. Only for a multi-region store.
   */
  hasRegionHistory?(kind: "node" | "edge", id: string): boolean;
}

/** Keyset pagination: at most `limit` items with an id greater than `after`. */
export interface PageRequest {
  readonly after?: string | undefined;
  readonly limit: number;
}

/** Keyset pagination over a node's edges. `after` is the last edge of the previous page. */
export interface EdgePageRequest {
  readonly after?: SourceEdge | undefined;
  readonly limit: number;
}

export interface ValueSeek {
  readonly label: string;
  readonly property: string;
  /** The value to find, as canonical JSON in the encoding used for stored properties. */
  readonly value: string;
}

export interface EdgeFilter {
  readonly direction: "out" | "in" | "both";
  readonly type?: string | undefined;
  /** Id of the node at the other endpoint. */
  readonly other?: string | undefined;
}

export interface SourceIndex {
  readonly label: string;
  readonly property: string;
  /** True while the index is being backfilled and cannot serve lookups. */
  readonly isFilling?: boolean;
}

/** An index that supports range scans. It omits nodes that lack the first property. */
export interface OrderedIndex {
  readonly id: number;
  readonly label: string;
  readonly properties: readonly string[];
}

export interface RangePageRequest {
  readonly after?: RangeEntry | undefined;
  readonly limit: number;
}

export interface RangePage {
  readonly nodes: readonly SourceNode[];
  /** Cursor for the next page; undefined on the last page. */
  readonly last: RangeEntry | undefined;
}

export interface IndexStats {
  /** Number of indexed entities. */
  readonly entries: number;
  /** A sample of pairs of ids whose indexed values are equal. */
  readonly equal: readonly (readonly [string, string])[];
}

/** Progress of an index backfill. An unnamed index is identified by its property. */
export interface BackfillProgress {
  readonly label: string;
  readonly property?: string;
  readonly name?: string;
  /** Percentage of the backfill that is done; always less than 100. */
  readonly percent: number;
}

/** The part of `GraphSource` that queries use. They seek and expand through `keyed`. */
export type QuerySource = Omit<GraphSource, "nodesByValue" | "nodesByRange" | "edgesOf">;
