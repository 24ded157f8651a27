import { compareUtf8 } from "../../../pkg/base/index.js";
import type { WriteSet } from "../../../pkg/cypher/index.js";
import type {
  EdgeFilter,
  EdgePageRequest,
  GraphSource,
  PageRequest,
  SourceEdge,
  SourceNode,
  ValueSeek,
} from "../../../pkg/storage/graph-source.js";
import {
  fromStored,
  groupingKey,
  type NodeValue,
  parseStoredMap,
  storedText,
  type Value,
  type ValueMap,
} from "../../../pkg/values/index.js";

/** Entities sorted by id. */
class SortedEntities<T extends { readonly id: string }> {
  readonly entities = new Map<string, T>();
  #sorted: readonly T[] | undefined;

  set(entity: T): void {
    this.entities.set(entity.id, entity);
    this.#sorted = undefined;
  }

  delete(id: string): void {
    if (this.entities.delete(id)) this.#sorted = undefined;
  }

  page({ after, limit }: PageRequest): readonly T[] {
    this.#sorted ??= [...this.entities.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    const sorted = this.#sorted;
    let low = 0;
    let high = after === undefined ? 0 : sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((sorted[middle] as T).id <= (after as string)) low = middle + 1;
      else high = middle;
    }
    return sorted.slice(low, low + limit);
  }
}

function bucketOf<T extends { readonly id: string }>(
  buckets: Map<string, SortedEntities<T>>,
  key: string,
): SortedEntities<T> {
  let bucket = buckets.get(key);
  if (bucket === undefined) {
    bucket = new SortedEntities();
    buckets.set(key, bucket);
  }
  return bucket;
}

/** An index treats 1 and 1.0 as equal. */
const indexKey = (value: Value): string => {
  const key = groupingKey(value);
  return `${typeof key} ${key}`;
};

/** An in-memory `GraphSource` that commits write sets directly, in place of the log and storage. */
export class MemoryGraph implements GraphSource {
  readonly #nodes = new SortedEntities<SourceNode>();
  readonly #edges = new SortedEntities<SourceEdge>();
  readonly #byLabel = new Map<string, SortedEntities<SourceNode>>();
  readonly #byType = new Map<string, SortedEntities<SourceEdge>>();
  readonly #outgoing = new Map<string, SortedEntities<SourceEdge>>();
  readonly #incoming = new Map<string, SortedEntities<SourceEdge>>();
  readonly #indexes: {
    label: string;
    property: string;
    values: Map<string, SortedEntities<SourceNode>>;
  }[] = [];
  #version = 0;

  addIndex(label: string, property: string): void {
    this.#indexes.push({ label, property, values: new Map() });
    for (const node of this.#nodes.entities.values()) this.#indexValues(node, true);
  }

  putNode(id: string, labels: readonly string[], properties: string): void {
    const before = this.#nodes.entities.get(id);
    if (before !== undefined) this.#dropNode(before);
    const node = { id, labels, properties, version: this.#version };
    this.#nodes.set(node);
    for (const label of labels) bucketOf(this.#byLabel, label).set(node);
    this.#indexValues(node, true);
  }

  putEdge(edge: Omit<SourceEdge, "version">): void {
    const before = this.#edges.entities.get(edge.id);
    if (before !== undefined) this.#dropEdge(before);
    const versioned = { ...edge, version: this.#version };
    this.#edges.set(versioned);
    bucketOf(this.#byType, edge.type).set(versioned);
    bucketOf(this.#outgoing, edge.from).set(versioned);
    bucketOf(this.#incoming, edge.to).set(versioned);
  }

  #dropNode(node: SourceNode): void {
    this.#nodes.delete(node.id);
    for (const label of node.labels) this.#byLabel.get(label)?.delete(node.id);
    this.#indexValues(node, false);
  }

  #dropEdge(edge: SourceEdge): void {
    this.#edges.delete(edge.id);
    this.#byType.get(edge.type)?.delete(edge.id);
    this.#outgoing.get(edge.from)?.delete(edge.id);
    this.#incoming.get(edge.to)?.delete(edge.id);
  }

  #indexValues(node: SourceNode, isPresent: boolean): void {
    for (const { label, property, values } of this.#indexes) {
      if (!node.labels.includes(label)) continue;
      const value = parseStoredMap(node.properties).get(property);
      if (value === undefined) continue;
      const bucket = bucketOf(values, indexKey(value));
      if (isPresent) bucket.set(node);
      else bucket.delete(node.id);
    }
  }

  /** Applies a transaction's changes under one new version. */
  commit(writeSet: WriteSet): void {
    this.#version += 1;
    const { nodes, edges } = writeSet.changes();
    for (const id of edges.deleted) this.#dropEdge(this.#edges.entities.get(id) as SourceEdge);
    for (const id of nodes.deleted) this.#dropNode(this.#nodes.entities.get(id) as SourceNode);
    for (const node of nodes.created) this.#keepNode(node);
    for (const { id } of nodes.changed) this.#keepNode(writeSet.node(id) as NodeValue);
    for (const { id, from, to, type, properties } of edges.created) {
      this.putEdge({ id, from, to, type, properties: storedText(properties) });
    }
    for (const { id } of edges.changed) {
      const edge = writeSet.edge(id);
      if (edge === undefined) continue;
      const { from, to, type, properties } = edge;
      this.putEdge({ id, from, to, type, properties: storedText(properties) });
    }
  }

  #keepNode({ id, labels, properties }: NodeValue): void {
    this.putNode(id, labels, storedText(properties));
  }

  node(id: string): SourceNode | undefined {
    return this.#nodes.entities.get(id);
  }

  edge(id: string): SourceEdge | undefined {
    return this.#edges.entities.get(id);
  }

  nodes(page: PageRequest): readonly SourceNode[] {
    return this.#nodes.page(page);
  }

  nodesByLabel(label: string, page: PageRequest): readonly SourceNode[] {
    return this.#byLabel.get(label)?.page(page) ?? [];
  }

  nodesByValue(
    { label, property, value }: ValueSeek,
    page: PageRequest,
  ): readonly SourceNode[] | undefined {
    const index = this.#indexes.find((one) => one.label === label && one.property === property);
    return index === undefined
      ? undefined
      : (index.values.get(indexKey(fromStored(JSON.parse(value))))?.page(page) ?? []);
  }

  edgesOf(nodeId: string, filter: EdgeFilter, page: EdgePageRequest): readonly SourceEdge[] {
    const { direction, type, other } = filter;
    const whole = { limit: Number.POSITIVE_INFINITY };
    const leaving = direction === "in" ? [] : (this.#outgoing.get(nodeId)?.page(whole) ?? []);
    const arriving = (direction === "out" ? undefined : this.#incoming.get(nodeId))?.page(whole);
    const incoming = (arriving ?? []).filter(({ from }) => direction === "in" || from !== nodeId);
    const fits = (edge: SourceEdge, end: string) =>
      (type === undefined || edge.type === type) && (other === undefined || end === other);
    const out = leaving.filter((edge) => fits(edge, edge.to));
    const into = incoming.filter((edge) => fits(edge, edge.from));
    if (type !== undefined) {
      out.sort((a, b) => compareUtf8(a.to, b.to) || compareUtf8(a.id, b.id));
      into.sort((a, b) => compareUtf8(a.from, b.from) || compareUtf8(a.id, b.id));
    }
    const all = [...out, ...into];
    const from = page.after === undefined ? 0 : all.indexOf(page.after) + 1;
    return all.slice(from, from + page.limit);
  }

  edges(type: string | undefined, page: PageRequest): readonly SourceEdge[] {
    return type === undefined ? this.#edges.page(page) : (this.#byType.get(type)?.page(page) ?? []);
  }

  countNodes(label?: string): number {
    return (label === undefined ? this.#nodes : this.#byLabel.get(label))?.entities.size ?? 0;
  }

  countEdges(type?: string): number {
    return (type === undefined ? this.#edges : this.#byType.get(type))?.entities.size ?? 0;
  }

  labels(): readonly string[] {
    return [...this.#byLabel]
      .flatMap(([label, { entities }]) => (entities.size > 0 ? [label] : []))
      .sort();
  }

  edgeTypes(): readonly string[] {
    return [...this.#byType]
      .flatMap(([type, { entities }]) => (entities.size > 0 ? [type] : []))
      .sort();
  }

  usesProperty(key: string): boolean {
    return this.propertyKeys().includes(key);
  }

  propertyKeys(): readonly string[] {
    const keys = (entities: Iterable<{ readonly properties: string }>): string[] =>
      [...entities].flatMap(({ properties }) => [
        ...(parseStoredMap(properties) as ValueMap).keys(),
      ]);
    const all = [...keys(this.#nodes.entities.values()), ...keys(this.#edges.entities.values())];
    return [...new Set(all)].sort();
  }

  indexes(): readonly { label: string; property: string }[] {
    return this.#indexes;
  }

  filling(): readonly [] {
    return [];
  }

  unnamedIndexes() {
    return this.indexes();
  }

  orderedIndexes(): readonly [] {
    return [];
  }

  nodesByRange(): never {
    throw new Error("ordered indexes are not supported");
  }

  indexedIds(): readonly [] {
    return [];
  }

  formatLevel(): number {
    return 1;
  }

  indexed(): never {
    throw new Error("named indexes are not supported");
  }

  definitions(): readonly [] {
    return [];
  }

  /**
   * The graph's ids, labels and individual properties as sets of strings, for counting side
   * effects.
   */
  inventory(): Readonly<
    Record<"nodes" | "relationships" | "labels" | "properties", ReadonlySet<string>>
  > {
    const nodes = [...this.#nodes.entities.values()];
    const edges = [...this.#edges.entities.values()];
    const properties = [...nodes, ...edges].flatMap((entity) =>
      [...parseStoredMap(entity.properties)].map(
        ([key, value]) => `${"from" in entity ? "e" : "n"}${entity.id} ${key} ${storedText(value)}`,
      ),
    );
    return {
      nodes: new Set(nodes.map(({ id }) => id)),
      relationships: new Set(edges.map(({ id }) => id)),
      labels: new Set(this.labels()),
      properties: new Set(properties),
    };
  }
}
