import type { CheckEdges, CheckNodes } from "./graph.js";
import { edgeKey, nodeKey } from "./keys-of-command.js";
import { type EdgeRecord, type IndexRecord, indexId, type NodeRecord } from "./records.js";

/** The few reads that applying needs. */
export interface GraphView {
  node(id: string): NodeRecord | undefined;
  edge(id: string): EdgeRecord | undefined;
  /**
   * Edges that begin or end at the node, each once, at most `limit`, by ascending id.
   * @param charsMax - ends behind the edge with which they have more characters than that together
   */
  edgesOf(nodeId: string, limit: number, charsMax?: number): readonly EdgeRecord[];
  index(label: string, property: string): IndexRecord | undefined;
  /** Indexes that are `SchemaDefinition`s. */
  definitions(): readonly IndexRecord[];
  /** Ids of nodes with that key in a definition's index, ascending, at most `limit`. */
  holders(definition: IndexRecord, key: string, limit: number): readonly string[];
  /** True: an index says that all nodes meet the new constraint. False: they must be looked at. */
  isKnownToHold(constraint: IndexRecord): boolean;
  /** Nodes of a label, by ascending id from behind `after` on. */
  labelled(label: string, after: string, limit: number): readonly NodeRecord[];
  /**
   * Versions of the nodes that a check is about, at most `limit`.
   * @returns undefined when more nodes than that would have to be looked at, for want of an index
   */
  checkedNodes(check: CheckNodes, limit: number): readonly number[] | undefined;
  /** Versions of the edges that a check is about, at most `limit`. */
  checkedEdges(check: CheckEdges, limit: number): readonly number[];
}

/** How one thing was before the command and is after it; undefined: it is not there. */
export interface Change<R> {
  readonly before: R | undefined;
  after: R | undefined;
}

const NONE: ReadonlyMap<string, never> = new Map<string, never>();

/**
 * What one command has changed so far, in front of the state it began with. Dropping it leaves
 * nothing behind, so a failed command needs no rollback.
 */
export class Draft implements Pick<GraphView, "node" | "edge" | "edgesOf" | "index"> {
  /** What the command began with; `before` hides less of it. */
  readonly base: GraphView;
  readonly nodes = new Map<string, Change<NodeRecord>>();
  // Most commands change one node: the other maps are made when something goes into them.
  #edges: Map<string, Change<EdgeRecord>> | undefined;
  #indexes: Map<string, Change<IndexRecord>> | undefined;
  #increments: Map<string, Map<string, number>> | undefined;
  /** Characters of the things that were changed, as they were and as they are now. */
  chars = 0;
  /** Edges of this draft by the nodes they touch or touched. */
  #edgesByNode: Map<string, Set<string>> | undefined;

  constructor(base: GraphView) {
    this.base = base;
  }

  get edges(): ReadonlyMap<string, Change<EdgeRecord>> {
    return this.#edges ?? NONE;
  }

  get indexes(): ReadonlyMap<string, Change<IndexRecord>> {
    return this.#indexes ?? NONE;
  }

  /** What was added to whole numbers, by the thing's key and by property. */
  get increments(): ReadonlyMap<string, Map<string, number>> {
    return this.#increments ?? NONE;
  }

  /** What it stands in front of; what it has looked up already is not read again. */
  get before(): Pick<GraphView, "node" | "edge"> {
    return {
      node: (id) => (this.nodes.has(id) ? this.nodes.get(id)?.before : this.base.node(id)),
      edge: (id) => (this.edges.has(id) ? this.edges.get(id)?.before : this.base.edge(id)),
    };
  }

  node(id: string): NodeRecord | undefined {
    const change = this.nodes.get(id);
    return change === undefined ? this.base.node(id) : change.after;
  }

  edge(id: string): EdgeRecord | undefined {
    const change = this.edges.get(id);
    return change === undefined ? this.base.edge(id) : change.after;
  }

  index(label: string, property: string): IndexRecord | undefined {
    const change = this.indexes.get(indexId({ label, property }));
    return change === undefined ? this.base.index(label, property) : change.after;
  }

  edgesOf(nodeId: string, limit: number, charsMax?: number): readonly EdgeRecord[] {
    const drafted = this.#edgesByNode?.get(nodeId);
    const hidden = drafted?.size ?? 0;
    const found = this.base
      .edgesOf(nodeId, limit + hidden, charsMax)
      .filter((edge) => !this.edges.has(edge.id));
    for (const id of drafted ?? []) {
      const edge = this.edges.get(id)?.after;
      if (edge !== undefined && (edge.from === nodeId || edge.to === nodeId)) found.push(edge);
    }
    return found.slice(0, limit);
  }

  /** @param known - what `node(id)` answered just before */
  setNode(id: string, known: NodeRecord | undefined, after: NodeRecord | undefined): void {
    this.chars += set(this.nodes, id, known, after, nodeChars);
    if (after === undefined) this.#increments?.delete(nodeKey(id));
  }

  setEdge(id: string, known: EdgeRecord | undefined, after: EdgeRecord | undefined): void {
    this.#edges ??= new Map();
    this.chars += set(this.#edges, id, known, after, edgeChars);
    if (after === undefined) this.#increments?.delete(edgeKey(id));
    for (const edge of [known, after]) {
      if (edge === undefined) continue;
      this.#touch(edge.from, id);
      this.#touch(edge.to, id);
    }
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

  #touch(nodeId: string, edgeId: string): void {
    this.#edgesByNode ??= new Map();
    const ids = this.#edgesByNode.get(nodeId);
    if (ids === undefined) this.#edgesByNode.set(nodeId, new Set([edgeId]));
    else ids.add(edgeId);
  }
}

/** @returns by how much what the draft holds has grown */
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
    return THING_CHARS + size(known) + size(after);
  }
  const grown = size(after) - size(change.after);
  change.after = after;
  return grown;
}

/** What is told of a thing beside its content takes less. */
const THING_CHARS = 150;

function nodeChars({ id, labels, properties }: NodeRecord): number {
  return id.length + labels.length + properties.length;
}

/** The edges up to the one with which they have more characters than that together. */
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

function edgeChars({ id, from, to, type, properties }: EdgeRecord): number {
  return id.length + from.length + to.length + type.length + properties.length;
}
