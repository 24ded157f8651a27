import { edgeKey, nodeKey } from "../../../storage/graph/command-keys.ts";
import type {
  BackfillProgress,
  IndexStats,
  OrderedIndex,
  PageRequest,
  QuerySource,
  SourceEdge,
  SourceIndex,
  SourceNode,
} from "../../../storage/graph-source.ts";
import type { KeyedGraph, SchemaDefinition } from "../../../storage/index.ts";
import { existenceKey, GRAPH_PREDICATES as P } from "../../txn/coordinator/graph-footprint.ts";
import { QUERY_LIMITS } from "../limits.ts";
import { KeyedReadRecorder } from "./keyed-read-recorder.ts";

/**
 * Records the read set of a serializable transaction. If a write changes the result of a read, its
 * footprint has one of these keys: that of an entity which was returned, or a predicate that admits
 * new ones.
 */
export class ReadRecorder implements QuerySource {
  readonly #source: QuerySource;
  /** Every plan depends on the schema. */
  readonly #keys = new Set<string>([P.schema]);

  readonly keyed: KeyedGraph;

  constructor(source: QuerySource) {
    const keys = this.#keys;
    this.#source = source;
    this.keyed = new KeyedReadRecorder(source.keyed, {
      get isFull() {
        return keys.has(P.any);
      },
      add: (key) => this.#add(key),
      predicate: (...all) => this.#predicate(...all),
    });
  }

  get keys(): readonly string[] {
    return this.#keys.has(P.any) ? [P.any] : [...this.#keys];
  }

  node(id: string): SourceNode | undefined {
    this.#add(nodeKey(id));
    return this.#source.node(id);
  }

  edge(id: string): SourceEdge | undefined {
    const edge = this.#source.edge(id);
    if (edge === undefined) this.#predicate(edgeKey(id));
    else this.#edges([edge]);
    return edge;
  }

  nodes(page: PageRequest): readonly SourceNode[] {
    this.#predicate(P.nodeAdded);
    return this.#nodes(this.#source.nodes(page));
  }

  nodesByLabel(label: string, page: PageRequest): readonly SourceNode[] {
    this.#predicate(P.label(label));
    return this.#nodes(this.#source.nodesByLabel(label, page));
  }

  edges(type: string | undefined, page: PageRequest): readonly SourceEdge[] {
    this.#predicate(type === undefined ? P.edgeAdded : P.type(type));
    return this.#edges(this.#source.edges(type, page));
  }

  countNodes(label?: string): number {
    this.#predicate(label === undefined ? P.nodeAdded : P.label(label), P.nodeRemoved);
    return this.#source.countNodes(label);
  }

  countEdges(type?: string): number {
    this.#predicate(type === undefined ? P.edgeAdded : P.type(type), P.edgeRemoved);
    return this.#source.countEdges(type);
  }

  labels(): readonly string[] {
    return this.#wholeGraph().labels();
  }

  edgeTypes(): readonly string[] {
    return this.#wholeGraph().edgeTypes();
  }

  propertyKeys(): readonly string[] {
    return this.#wholeGraph().propertyKeys();
  }

  usesProperty(key: string): boolean {
    return this.#wholeGraph().usesProperty(key);
  }

  indexed(name: string): IndexStats | undefined {
    return this.#wholeGraph().indexed(name);
  }

  indexedIds(name: string, key: string, limit: number): readonly string[] {
    return this.#wholeGraph().indexedIds(name, key, limit);
  }

  indexes(): readonly SourceIndex[] {
    return this.#source.indexes();
  }

  unnamedIndexes(): readonly SourceIndex[] {
    return this.#source.unnamedIndexes();
  }

  orderedIndexes(): readonly OrderedIndex[] {
    return this.#source.orderedIndexes();
  }

  definitions(): readonly SchemaDefinition[] {
    return this.#source.definitions();
  }

  filling(): readonly BackfillProgress[] {
    return this.#source.filling();
  }

  #wholeGraph(): QuerySource {
    this.#add(P.any);
    return this.#source;
  }

  #predicate(...keys: readonly string[]): void {
    for (const key of [...keys, P.merged]) this.#add(key);
  }

  #nodes(nodes: readonly SourceNode[]): readonly SourceNode[] {
    for (const { id } of nodes) this.#add(nodeKey(id));
    return nodes;
  }

  /** A node's deletion can detach relationships without naming them. */
  #edges(edges: readonly SourceEdge[]): readonly SourceEdge[] {
    for (const { id, from, to } of edges)
      for (const key of [edgeKey(id), existenceKey(from), existenceKey(to)]) this.#add(key);
    return edges;
  }

  #add(key: string): void {
    this.#keys.add(this.#keys.size < QUERY_LIMITS.readKeysMax ? key : P.any);
  }
}
