import { edgeKey, nodeKey } from "../../../storage/graph/command-keys.ts";
import type {
  ColumnReader,
  EntityTable,
  Key,
  KeyedEdge,
  KeyedGraph,
  KeyPage,
  Links,
  SearchIndex,
  SourceNode,
} from "../../../storage/index.ts";
import type {
  ChangedKeys,
  ChangePosition,
  EntityKind,
  FulltextIndex,
  RangeEntry,
  RangeSeek,
  VectorColumn,
  VectorIndex,
} from "../../../storage/keyed-graph.ts";
import { storedName } from "../../../storage/values/index.ts";
import { existenceKey, GRAPH_PREDICATES as P } from "../../txn/coordinator/graph-footprint.ts";

/** The read set that a recorder adds to. */
export interface ReadKeys {
  /** True once it covers the whole graph, so that nothing more needs recording. */
  readonly isFull: boolean;
  add(key: string): void;
  predicate(...keys: readonly string[]): void;
}

/** Records reads by local key under the public ids, which the leader validates. */
export class KeyedReadRecorder implements KeyedGraph {
  readonly nodes: EntityTable<SourceNode>;
  readonly edges: EntityTable<KeyedEdge>;
  readonly #graph: KeyedGraph;
  readonly #reads: ReadKeys;
  readonly #recorded = { nodes: new Set<Key>(), edges: new Set<Key>() };
  #position: ChangePosition | undefined;

  constructor(graph: KeyedGraph, reads: ReadKeys) {
    this.#graph = graph;
    this.#reads = reads;
    this.nodes = recording(
      graph.nodes,
      (key) => this.#node(key),
      (id) => reads.add(nodeKey(id)),
    );
    this.edges = recording(
      graph.edges,
      (key) => this.#edge(key),
      (id) => reads.predicate(edgeKey(id)),
    );
  }

  get generation(): number {
    return this.#graph.generation;
  }

  get version(): number {
    return this.#graph.version;
  }

  get statistics(): KeyedGraph["statistics"] {
    return this.#graph.statistics;
  }

  changePosition(): ChangePosition {
    this.#position ??= this.#graph.changePosition();
    return this.#position;
  }

  /** What was read through another recorder is not in this read set, and must be read again. */
  changesSince(position: ChangePosition): readonly ChangedKeys[] | undefined {
    return position === this.#position ? [] : undefined;
  }

  labels(node: Key): readonly string[] {
    this.#node(node);
    return this.#graph.labels(node);
  }

  types(edge: Key): readonly string[] {
    this.#edge(edge);
    return this.#graph.types(edge);
  }

  end(edge: Key, end: "source" | "target"): Key {
    this.#edge(edge);
    return this.#graph.end(edge, end);
  }

  endId(edge: Key, end: "source" | "target"): string {
    this.#edge(edge);
    return this.#graph.endId(edge, end);
  }

  typeKey(type: string): number {
    return this.#graph.typeKey(type);
  }

  scanNodes(label: string | undefined, after: Key, limit: number): KeyPage<Key> {
    this.#reads.predicate(label === undefined ? P.nodeAdded : P.label(label));
    return this.#found("node", this.#graph.scanNodes(label, after, limit));
  }

  scanEdges(type: string | undefined, after: Key, limit: number): KeyPage<Key> {
    this.#reads.predicate(type === undefined ? P.edgeAdded : P.type(type));
    const page = this.#graph.scanEdges(type, after, limit);
    for (let at = 0; at < page.keys.length; at += 3) this.#edge(page.keys[at] as Key);
    return page;
  }

  scanEdgeKeys(type: string | undefined, after: Key, limit: number): KeyPage<Key> {
    this.#reads.predicate(type === undefined ? P.edgeAdded : P.type(type));
    return this.#found("edge", this.#graph.scanEdgeKeys(type, after, limit));
  }

  links(node: Key, type: number, isOutgoing: boolean, into: Links): void {
    this.#adjacency(node);
    this.#graph.links(node, type, isOutgoing, into);
    for (let at = into.from; at < into.to; at += 1) this.#edge(into.edges[at] as Key);
  }

  vectors(entity: EntityKind, property: string): VectorColumn {
    const column = this.#graph.vectors(entity, property);
    const read = (key: Key): Key => this.#found(entity, { keys: [key] }).keys[0] as Key;
    return {
      dimensions: (key) => column.dimensions(read(key)),
      score: (key, query) => column.score(read(key), query),
      scan: (label, from, query) => {
        this.#indexed({ entity, label, properties: [property] });
        return this.#found(entity, column.scan(label, from, query));
      },
    };
  }

  vectorIndex(name: string): VectorIndex | undefined {
    return this.#graph.vectorIndex(name);
  }

  between(source: Key, type: number, target: Key): readonly Key[] {
    this.#adjacency(source);
    return this.#found("edge", { keys: this.#graph.between(source, type, target) }).keys;
  }

  seek(
    index: SearchIndex,
    value: string,
    after: string | undefined,
    limit: number,
  ): KeyPage<string> {
    const name = storedName(index.properties[0] as string);
    if (index.entity === "edge") this.#indexed(index);
    else
      this.#reads.predicate(
        P.value(name, JSON.parse(value)),
        P.incremented(name),
        P.relabeled(index.label),
      );
    return this.#found(index.entity, this.#graph.seek(index, value, after, limit));
  }

  range(
    index: SearchIndex,
    seek: RangeSeek,
    after: RangeEntry | undefined,
    limit: number,
  ): KeyPage<RangeEntry> {
    this.#indexed(index);
    return this.#found(index.entity, this.#graph.range(index, seek, after, limit));
  }

  /** Like a statistic, it only chooses an access path. */
  skipEntries(
    seek: RangeSeek,
    after: RangeEntry | undefined,
    count: number,
  ): RangeEntry | undefined {
    return this.#graph.skipEntries(seek, after, count);
  }

  seekHashedIds(
    entity: EntityKind,
    hashes: ReadonlySet<number>,
    after: Key | undefined,
    limit: number,
  ): KeyPage<Key> {
    this.#reads.predicate(entity === "node" ? P.nodeAdded : P.edgeAdded);
    return this.#found(entity, this.#graph.seekHashedIds(entity, hashes, after, limit));
  }

  /** Scores depend on every document of the index, so removing any entity is a conflict too. */
  fulltext(name: string): FulltextIndex | undefined {
    const index = this.#graph.fulltext(name);
    if (index === undefined) return undefined;
    const { entity, labels, properties } = index;
    this.#reads.predicate(
      entity === "node" ? P.nodeRemoved : P.edgeRemoved,
      ...labels.map(entity === "node" ? P.label : P.type),
      ...properties.map((property) => P.property(storedName(property))),
    );
    return index;
  }

  #indexed({
    entity,
    label,
    properties,
  }: Pick<SearchIndex, "entity" | "label" | "properties">): void {
    const admitted = entity === "node" ? P.relabeled(label) : P.type(label);
    this.#reads.predicate(admitted, ...properties.map((name) => P.property(storedName(name))));
  }

  #adjacency(node: Key): void {
    if (!this.#reads.isFull) this.#reads.predicate(P.adjacency(this.#graph.nodes.id(node)));
  }

  #found<Page extends { readonly keys: readonly Key[] }>(
    entity: SearchIndex["entity"],
    page: Page,
  ): Page {
    for (const key of page.keys) entity === "node" ? this.#node(key) : this.#edge(key);
    return page;
  }

  #node(key: Key): void {
    if (this.#isNew(this.#recorded.nodes, key)) this.#reads.add(nodeKey(this.#graph.nodes.id(key)));
  }

  /** A node's deletion can detach relationships without naming them. */
  #edge(key: Key): void {
    const edge = this.#isNew(this.#recorded.edges, key) ? this.#graph.edges.record(key) : undefined;
    if (edge === undefined) return;
    for (const read of [edgeKey(edge.id), existenceKey(edge.from), existenceKey(edge.to)])
      this.#reads.add(read);
  }

  #isNew(recorded: Set<Key>, key: Key): boolean {
    return !this.#reads.isFull && recorded.size < recorded.add(key).size;
  }
}

function recording<Entity>(
  table: EntityTable<Entity>,
  onRead: (key: Key) => void,
  onMissing: (id: string) => void,
): EntityTable<Entity> {
  const read = <T>(key: Key, result: T): T => {
    onRead(key);
    return result;
  };
  const recorded = (column: ColumnReader): ColumnReader => ({
    get: (key) => read(key, column.get(key)),
    getAll: (keys, count, into) => {
      for (const key of keys.slice(0, count)) if (key !== null) onRead(key);
      return column.getAll(keys, count, into);
    },
  });
  return {
    find: (id) => {
      const key = table.find(id);
      if (key === undefined) onMissing(id);
      return key === undefined ? key : read(key, key);
    },
    record: (key) => read(key, table.record(key)),
    // An id never changes, and whatever produced the key has been recorded.
    id: (key) => table.id(key),
    column: (property) => recorded(table.column(property)),
    labelColumn: recorded(table.labelColumn),
    loads: () => table.loads(),
  };
}
