import { edgeKey, nodeKey } from "./command-keys.ts";
import type { IdProbe } from "./creations.ts";
import type { CheckEdges, CheckNodes } from "./graph.ts";
import { type EdgeRecord, type IndexRecord, indexId, type NodeRecord } from "./records.ts";

/** The read access to the graph that is needed to apply a command. */
export interface GraphView extends IdProbe {
  node(id: string): NodeRecord | undefined;
  edge(id: string): EdgeRecord | undefined;
  /** The store's key of a node that a new edge ends at; undefined if the node does not exist. */
  endKey?(id: string): number | undefined;
  /**
   * Up to `limit` distinct edges incident to the node, ordered by id. If the node has more, they are
   * those with the lowest ids only if `limit` is above 1 and `charsMax` is finite.
   * @param charsMax - stop after the edge that takes the total size above this many characters
   */
  edgesOf(nodeId: string, limit: number, charsMax?: number): readonly EdgeRecord[];
  index(label: string, property: string): IndexRecord | undefined;
  /** Returns the index records of all named indexes and constraints. */
  definitions(): readonly IndexRecord[];
  /** Up to `limit` ids of entities with this key in a named index or constraint, ascending. */
  idsWithKey(definition: IndexRecord, key: string, limit: number): readonly string[];
  /** Whether an entity has one of these keys in a named index or constraint. */
  hasAnyKey?(definition: IndexRecord, keys: readonly string[]): boolean;
  /** True if an existing index proves that the data satisfies a new constraint, saving a scan. */
  isProvenByIndex(constraint: IndexRecord): boolean;
  /** Nodes with the label and an id greater than `after`, ordered by id. */
  nodesWithLabel(label: string, after: string, limit: number): readonly NodeRecord[];
  /** Edges of the type with an id greater than `after`, ordered by id. */
  edgesWithType(type: string, after: string, limit: number): readonly EdgeRecord[];
  /**
   * Versions of up to `limit` nodes that match a `check` operation.
   * @returns undefined if there is no index and more than `limit` nodes would have to be scanned
   */
  checkedNodes(check: CheckNodes, limit: number): readonly number[] | undefined;
  /** Versions of up to `limit` edges that match a `check` operation. */
  checkedEdges(check: CheckEdges, limit: number): readonly number[];
}

/** Before and after images of a record; undefined means that it does not exist. */
export interface Change<R> {
  readonly before: R | undefined;
  after: R | undefined;
}

const NONE: ReadonlyMap<string, never> = new Map<string, never>();

/**
 * The uncommitted changes of one command, overlaid on the store. A failed command discards its
 * write set and needs no rollback.
 */
export class WriteSet implements Pick<GraphView, "node" | "edge" | "edgesOf" | "index"> {
  /** The store before the command. Reads through it bypass the cached before images. */
  readonly base: GraphView;
  readonly nodes = new Map<string, Change<NodeRecord>>();
  // Allocated lazily, because most commands change only one node.
  #edges: Map<string, Change<EdgeRecord>> | undefined;
  #indexes: Map<string, Change<IndexRecord>> | undefined;
  #increments: Map<string, Map<string, number>> | undefined;
  /** Size of all before and after images, in characters. */
  chars = 0;
  /** Ids of changed edges, by their old and new endpoints. Built when a node is first deleted. */
  #edgesByNode: Map<string, Set<string>> | undefined;
  /** Ids that the store lacks. A creation looks its id up twice, first for its precondition. */
  #absentNodes: Set<string> | undefined;
  #absentEdges: Set<string> | undefined;
  /** The same holds for a guarded update, but records are too large to keep more than one. */
  #lastNode: NodeRecord | undefined;

  constructor(base: GraphView) {
    this.base = base;
  }

  get edges(): ReadonlyMap<string, Change<EdgeRecord>> {
    return this.#edges ?? NONE;
  }

  get indexes(): ReadonlyMap<string, Change<IndexRecord>> {
    return this.#indexes ?? NONE;
  }

  /** The sum of the command's increments, by entity and then by property. */
  get increments(): ReadonlyMap<string, Map<string, number>> {
    return this.#increments ?? NONE;
  }

  /** The state before the command, served from before images where possible. */
  get before(): Pick<GraphView, "node" | "edge"> {
    return {
      node: (id) => (this.nodes.has(id) ? this.nodes.get(id)?.before : this.base.node(id)),
      edge: (id) => (this.edges.has(id) ? this.edges.get(id)?.before : this.base.edge(id)),
    };
  }

  node(id: string): NodeRecord | undefined {
    const change = this.nodes.get(id);
    if (change !== undefined) return change.after;
    if (this.#lastNode?.id === id) return this.#lastNode;
    if (this.#absentNodes?.has(id)) return undefined;
    this.#lastNode = this.base.node(id);
    if (this.#lastNode === undefined) this.#absentNodes = (this.#absentNodes ?? new Set()).add(id);
    return this.#lastNode;
  }

  /** Like `GraphView.endKey`, but 0 for a node whose key is not known yet. */
  endKey(id: string): number | undefined {
    const isWritten = this.nodes.size > 0 && this.nodes.has(id);
    if (isWritten || this.base.endKey === undefined) return this.node(id) && 0;
    return this.base.endKey(id);
  }

  edge(id: string): EdgeRecord | undefined {
    const change = this.edges.get(id);
    if (change !== undefined) return change.after;
    if (this.#absentEdges?.has(id)) return undefined;
    const edge = this.base.edge(id);
    if (edge === undefined) this.#absentEdges = (this.#absentEdges ?? new Set()).add(id);
    return edge;
  }

  index(label: string, property: string): IndexRecord | undefined {
    const change = this.indexes.get(indexId({ label, property }));
    return change === undefined ? this.base.index(label, property) : change.after;
  }

  edgesOf(nodeId: string, limit: number, charsMax?: number): readonly EdgeRecord[] {
    if (this.#edgesByNode === undefined) {
      this.#edgesByNode = new Map();
      for (const [id, { before, after }] of this.edges) this.#touchEnds(id, before, after);
    }
    const changedEdges = this.#edgesByNode.get(nodeId);
    const hidden = changedEdges?.size ?? 0;
    const found = this.base
      .edgesOf(nodeId, limit + hidden, charsMax)
      .filter((edge) => !this.edges.has(edge.id));
    for (const id of changedEdges ?? []) {
      const edge = this.edges.get(id)?.after;
      if (edge !== undefined && (edge.from === nodeId || edge.to === nodeId)) found.push(edge);
    }
    return found.slice(0, limit);
  }

  /** @param known - the result of `node(id)` just before this call */
  setNode(id: string, known: NodeRecord | undefined, after: NodeRecord | undefined): void {
    this.chars += set(this.nodes, id, known, after, nodeChars);
    if (after === undefined) this.#increments?.delete(nodeKey(id));
  }

  setEdge(id: string, known: EdgeRecord | undefined, after: EdgeRecord | undefined): void {
    this.#edges ??= new Map();
    this.chars += set(this.#edges, id, known, after, edgeChars);
    if (after === undefined) this.#increments?.delete(edgeKey(id));
    this.#touchEnds(id, known, after);
  }

  addIncrement(key: string, property: string, by: number): void {
    const sums = this.increments.get(key) ?? new Map<string, number>();
    this.#increments ??= new Map();
    this.#increments.set(key, sums.set(property, (sums.get(property) ?? 0) + by));
  }

  setIndex(known: IndexRecord | undefined, after: IndexRecord | undefined): void {
    const index = after ?? known;
    this.#indexes ??= new Map();
    if (index !== undefined) set(this.#indexes, indexId(index), known, after, () => 0);
  }

  #touchEnds(id: string, before: EdgeRecord | undefined, after: EdgeRecord | undefined): void {
    const byNode = this.#edgesByNode;
    if (byNode === undefined) return;
    for (const edge of [before, after]) {
      if (edge === undefined) continue;
      for (const end of [edge.from, edge.to])
        byNode.set(end, (byNode.get(end) ?? new Set<string>()).add(id));
    }
  }
}

/** @returns the growth of the write set, in characters */
function set<R>(
  changes: Map<string, Change<R>>,
  id: string,
  known: R | undefined,
  after: R | undefined,
  charsOf: (record: R) => number,
): number {
  const size = (record: R | undefined) => (record === undefined ? 0 : charsOf(record));
  const change = changes.get(id);
  if (change === undefined) {
    changes.set(id, { before: known, after });
    return RECORD_OVERHEAD_CHARS + size(known) + size(after);
  }
  const grown = size(after) - size(change.after);
  change.after = after;
  return grown;
}

/** An upper bound on the JSON overhead of a changed record's effect. */
export const RECORD_OVERHEAD_CHARS = 150;

export function nodeChars({ id, labels, properties }: Omit<NodeRecord, "hash">): number {
  return id.length + labels.length + properties.length;
}

/** Takes edges up to and including the one that brings their total size above `charsMax`. */
export function upToChars(edges: Iterable<EdgeRecord>, charsMax: number): readonly EdgeRecord[] {
  const taken: EdgeRecord[] = [];
  let chars = 0;
  for (const edge of edges) {
    taken.push(edge);
    chars += edgeChars(edge);
    if (chars > charsMax) break;
  }
  return taken;
}

export function edgeChars({ id, from, to, type, properties }: Omit<EdgeRecord, "hash">): number {
  return id.length + from.length + to.length + type.length + properties.length;
}
