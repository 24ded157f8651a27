import type { SchemaDefinition } from "./graph/schema-definition.js";

/**
 * One snapshot of the graph, as queries read it. Everything is synchronous, and every page comes from
 * a finished statement, so a caller may stop after any of them. Properties are the stored canonical
 * JSON text: a query parses only what it looks at.
 */
export interface GraphSource {
  node(id: string): SourceNode | undefined;
  edge(id: string): SourceEdge | undefined;
  /** Ascending by id. */
  nodes(place: Place): readonly SourceNode[];
  nodesByLabel(label: string, place: Place): readonly SourceNode[];
  /** @returns undefined without an index on the label and property: scan the label instead */
  nodesByValue(seek: ValueSeek, place: Place): readonly SourceNode[] | undefined;
  /**
   * Outgoing before incoming, a loop once, as outgoing. Within a direction ascending by id; with a
   * type by the id of the other end, then by id.
   */
  edgesOf(nodeId: string, filter: EdgeFilter, place: EdgePlace): readonly SourceEdge[];
  edges(type: string | undefined, place: Place): readonly SourceEdge[];
  countNodes(label?: string): number;
  countEdges(type?: string): number;
  labels(): readonly string[];
  edgeTypes(): readonly string[];
  propertyKeys(): readonly string[];
  /** Whether any node or edge has the property; looks through all if none has. */
  usesProperty(key: string): boolean;
  /** Usable indexes of one property each, whatever they are called. */
  indexes(): readonly SourceIndex[];
  /** Indexes that were created without a name, with the stored names of their properties. */
  unnamedIndexes(): readonly SourceIndex[];
  /** Named indexes and constraints, with the stored names of their properties. */
  definitions(): readonly SchemaDefinition[];
  /** Indexes that do not have all nodes yet. */
  filling(): readonly Filling[];
  /** @returns undefined while it does not have all nodes */
  indexed(name: string): Indexed | undefined;
  /** Indexes that have all nodes in the order of their values. */
  orderedIndexes(): readonly OrderedIndex[];
  /** By their keys, then by id. */
  nodesByRange(seek: RangeSeek, place: RangePlace): RangePage;
}

export interface SourceNode {
  readonly id: string;
  readonly labels: readonly string[];
  /** Canonical JSON text of a map. */
  readonly properties: string;
  /** Log index of the last write to it. */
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

/** A page: what follows `after`, at most `limit` things. */
export interface Place {
  readonly after?: string | undefined;
  readonly limit: number;
}

/** A page of a node's edges: what follows `after`, the last edge of the page before. */
export interface EdgePlace {
  readonly after?: SourceEdge | undefined;
  readonly limit: number;
}

export interface ValueSeek {
  readonly label: string;
  readonly property: string;
  /** Canonical JSON text of the stored value that is looked for. */
  readonly value: string;
}

export interface EdgeFilter {
  readonly direction: "out" | "in" | "both";
  readonly type?: string | undefined;
  /** The node at the other end. */
  readonly other?: string | undefined;
}

export interface SourceIndex {
  readonly label: string;
  readonly property: string;
  /** It does not have all nodes yet, so nothing can be looked up in it. */
  readonly isFilling?: boolean;
}

/** It has the nodes that have the first property. */
export interface OrderedIndex {
  readonly id: number;
  readonly label: string;
  readonly properties: readonly string[];
}

/**
 * Keys are those of `sortKey`, one property after the other, and end after `SORT_KEY_BYTES_KEPT`: what is found
 * includes all that lies between, and may include more.
 */
export interface RangeSeek {
  readonly index: number;
  readonly from: Uint8Array;
  /** The first key behind. */
  readonly to: Uint8Array;
  readonly isDescending: boolean;
}

export interface RangePlace {
  readonly after?: RangeEntry | undefined;
  readonly limit: number;
}

export interface RangeEntry {
  readonly key: Uint8Array;
  readonly id: string;
}

export interface RangePage {
  readonly nodes: readonly SourceNode[];
  /** Undefined: there are no more. */
  readonly last: RangeEntry | undefined;
}

export interface Indexed {
  /** How many nodes. */
  readonly nodes: number;
  /** Some pairs of nodes whose values are the same. */
  readonly equal: readonly (readonly [string, string])[];
}

/** With its name, or with its property if it was made without one. */
export interface Filling {
  readonly label: string;
  readonly property?: string;
  readonly name?: string;
  /** Below 100. */
  readonly percent: number;
}
