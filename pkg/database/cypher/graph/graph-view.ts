import {
  COLUMN_VALUE_BYTES_MAX,
  type ColumnReader,
  type EntityKind,
  type Key,
  type KeyedGraph,
} from "../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  edgeFromStored,
  estimateBytes,
  isList,
  isMap,
  NodeValue,
  nodeFromStored,
  PathValue,
  type PropertySource,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { runtimeError } from "../errors.ts";
import type { EdgeEntry, NodeEntry } from "./entries.ts";
import type { WriteSet } from "./write-set.ts";

type Entity = NodeValue | EdgeValue;

/** A property that a plan reads from nodes or from relationships. */
export interface PropertyColumn {
  readonly entity: EntityKind;
  readonly name: string;
}

/** An entity as a value that remembers its key. Its content is read through the view. */
class NodeHandle extends NodeValue {
  key = 0;
  epoch = 0;
}

class EdgeHandle extends EdgeValue {
  key = 0;
  epoch = 0;
}

class LazyProperties implements PropertySource {
  readonly view: GraphView;
  handle: Entity | undefined;

  constructor(view: GraphView) {
    this.view = view;
  }

  read(): ValueMap {
    return this.view.current(this.handle as Entity)?.properties ?? NOTHING;
  }
}

const NOTHING: ValueMap = new Map();

/**
 * A property whose name is computed gets a column once a statement has read it this often. The
 * number of such columns is limited too, because each is loaded for all entities of a page.
 */
const READS_TO_ADD_COLUMN = 8;
const COMPUTED_NAMES_MAX = 32;

/** The entities as one statement sees them: the transaction's writes over the snapshot. */
export class GraphView {
  keyed: KeyedGraph;
  readonly #writeSet: WriteSet;
  #columns: readonly PropertyColumn[];
  #readers: readonly ColumnReader[] = [];
  #computed: Record<EntityKind, Map<string, { reads: number; column: number }>> | undefined;

  constructor(writeSet: WriteSet, columns: readonly PropertyColumn[]) {
    this.#writeSet = writeSet;
    this.#columns = columns;
    this.keyed = writeSet.source.keyed;
    this.refresh();
  }

  /** Call when the write set has moved to another snapshot. */
  refresh(): void {
    this.keyed = this.#writeSet.source.keyed;
    this.#readers = this.#columns.map(({ entity, name }) => this.#table(entity).column(name));
  }

  /** For a value that turns out to be an entity only at run time. @returns the column's index */
  addColumn(column: PropertyColumn): number {
    this.#columns = [...this.#columns, column];
    this.#readers = [...this.#readers, this.#table(column.entity).column(column.name)];
    return this.#columns.length - 1;
  }

  /**
   * @param column - an index into the plan's columns
   * @throws CypherError `EntityNotFound` for a deleted entity
   */
  property(key: Key, column: number): Value {
    this.#writeSet.hits += 1;
    if (!this.#writeSet.isPassThrough) {
      const { entity, name } = this.#columns[column] as PropertyColumn;
      const entry = this.#read(entity, key);
      if (entry?.deleted) this.refuseDeleted(entity, key);
      if (entry !== undefined) return entry.value.properties.get(name) ?? null;
    }
    return (this.#readers[column] as ColumnReader).get(key);
  }

  /**
   * Like `property`, for the first `count` keys.
   * @returns false if an entity has been deleted, or a value is too large to hold many like it
   */
  properties(keys: readonly (Key | null)[], count: number, column: number, into: Value[]): boolean {
    if (this.#writeSet.isPassThrough) {
      this.#writeSet.hits += count;
      return (this.#readers[column] as ColumnReader).getAll(keys, count, into);
    }
    const { entity } = this.#columns[column] as PropertyColumn;
    for (let at = 0; at < count; at += 1) {
      const key = keys[at] as Key | null;
      if (key !== null && this.isDeleted(entity, key)) return false;
      const value = key === null ? null : this.property(key, column);
      if (estimateBytes(value) > COLUMN_VALUE_BYTES_MAX) return false;
      into[at] = value;
    }
    return true;
  }

  /** Like `labels` or `types`, for the first `count` keys. @returns false if a node has been deleted */
  labelLists(
    kind: EntityKind,
    keys: readonly (Key | null)[],
    count: number,
    into: Value[],
  ): boolean {
    if (this.#writeSet.isPassThrough) {
      this.#writeSet.hits += kind === "node" ? count : 0;
      return this.#table(kind).labelColumn.getAll(keys, count, into);
    }
    for (let at = 0; at < count; at += 1) {
      const key = keys[at] as Key | null;
      const names = key === null ? null : kind === "node" ? this.labels(key) : this.types(key);
      if (names === undefined) return false;
      into[at] = names;
    }
    return true;
  }

  /** The records that the snapshot has read singly, because the cache did not have them. */
  get loads(): number {
    return this.keyed.nodes.loads() + this.keyed.edges.loads();
  }

  /** Like `property`, for a name that is known only at run time. */
  propertyNamed(kind: EntityKind, key: Key, name: string): Value {
    this.#computed ??= { node: new Map(), edge: new Map() };
    const names = this.#computed[kind];
    let known = names.get(name);
    if (known === undefined && names.size < COMPUTED_NAMES_MAX) {
      known = { reads: 0, column: -1 };
      names.set(name, known);
    }
    if (known !== undefined && ++known.reads === READS_TO_ADD_COLUMN)
      known.column = this.addColumn({ entity: kind, name });
    if (known !== undefined && known.column >= 0) return this.property(key, known.column);
    return (this.content(kind, key) ?? this.refuseDeleted(kind, key)).properties.get(name) ?? null;
  }

  /** Undefined for a deleted node. */
  labels(node: Key): readonly string[] | undefined {
    this.#writeSet.hits += 1;
    const entry = this.#writeSet.isPassThrough
      ? undefined
      : (this.#read("node", node) as NodeEntry | undefined);
    if (entry === undefined) return this.keyed.labels(node);
    return entry.deleted ? undefined : entry.value.labels;
  }

  /** A relationship's type, as a list of one. */
  types(edge: Key): readonly string[] {
    const entry = this.#writeSet.edges.byKey.get(edge);
    return entry === undefined ? this.keyed.types(edge) : [entry.value.type];
  }

  /** A relationship's source and target. */
  ends(edge: Key): { readonly source: Key; readonly target: Key } {
    return { source: this.end(edge, "source"), target: this.end(edge, "target") };
  }

  end(edge: Key, end: "source" | "target"): Key {
    return (this.#entry("edge", edge) as EdgeEntry | undefined)?.[end] ?? this.keyed.end(edge, end);
  }

  /** Like `end`, but null if that node has been deleted. */
  livingEnd(edge: Key, end: "source" | "target"): Key | null {
    const written = this.#entry("edge", edge)?.value as EdgeValue | undefined;
    // Another transaction may have deleted the end of a relationship that this one has written.
    const node =
      written === undefined
        ? this.keyed.end(edge, end)
        : this.#writeSet.findNode(end === "source" ? written.from : written.to);
    return node === undefined || this.isDeleted("node", node) ? null : node;
  }

  id(kind: EntityKind, key: Key): string {
    return this.#entry(kind, key)?.value.id ?? this.#table(kind).id(key);
  }

  isDeleted(kind: EntityKind, key: Key): boolean {
    return this.#entry(kind, key)?.deleted === true;
  }

  /** The entity as a value, without reading its properties. */
  handle(kind: EntityKind, key: Key): Entity {
    const properties = new LazyProperties(this);
    let handle: NodeHandle | EdgeHandle;
    if (kind === "node") {
      const written = this.#entry(kind, key)?.value as NodeValue | undefined;
      handle = new NodeHandle(
        this.id(kind, key),
        written?.labels ?? this.keyed.labels(key),
        properties,
      );
    } else {
      const written = this.#entry(kind, key)?.value as EdgeValue | undefined;
      handle = new EdgeHandle(
        this.id(kind, key),
        written?.type ?? (this.keyed.types(key)[0] as string),
        written?.from ?? this.keyed.endId(key, "source"),
        written?.to ?? this.keyed.endId(key, "target"),
        properties,
      );
    }
    handle.key = key;
    handle.epoch = this.#writeSet.epoch;
    properties.handle = handle;
    return handle;
  }

  /** Undefined if the entity no longer exists in the snapshot. */
  keyOf(entity: Entity): Key | undefined {
    const writeSet = this.#writeSet;
    const isHandle = entity instanceof NodeHandle || entity instanceof EdgeHandle;
    if (isHandle && entity.epoch === writeSet.epoch) return entity.key;
    const key =
      entity instanceof NodeValue ? writeSet.findNode(entity.id) : writeSet.findEdge(entity.id);
    if (isHandle && key !== undefined) [entity.key, entity.epoch] = [key, writeSet.epoch];
    return key;
  }

  /** The entity with its content as it is now; undefined if it has been deleted. */
  content(kind: EntityKind, key: Key): Entity | undefined {
    this.#writeSet.hits += 1;
    const entry = this.#read(kind, key);
    if (entry !== undefined) return entry.deleted ? undefined : entry.value;
    if (kind === "node") {
      const record = this.keyed.nodes.record(key);
      return record && nodeFromStored(record);
    }
    const record = this.keyed.edges.record(key);
    return record && edgeFromStored(record);
  }

  current<E extends Entity>(entity: E): E | undefined {
    const key = this.keyOf(entity);
    if (key !== undefined) return this.content(entity.kind, key) as E | undefined;
    // A procedure may return an entity that is in no graph.
    return entity instanceof NodeHandle || entity instanceof EdgeHandle ? undefined : entity;
  }

  /** @throws CypherError `EntityNotFound` if the node has been deleted */
  labelsOf(node: NodeValue): readonly string[] {
    const key = this.keyOf(node);
    const labels = key === undefined ? this.living(node).labels : this.labels(key);
    return labels ?? this.refuseDeleted("node", node.id);
  }

  /** @throws CypherError `EntityNotFound` if the entity has been deleted */
  living<E extends Entity>(entity: E): E {
    return this.current(entity) ?? this.refuseDeleted(entity.kind, entity.id);
  }

  refuseDeleted(kind: EntityKind, entity: Key | string): never {
    const id = typeof entity === "string" ? entity : this.id(kind, entity);
    const cause = this.#writeSet.isBatched
      ? "by this query or a concurrent transaction"
      : "earlier in this query";
    const message = `${kind === "node" ? "Node" : "Relationship"} ${id} was deleted ${cause}`;
    throw runtimeError("EntityNotFound", "DeletedEntityAccess", message);
  }

  /** A value that no longer depends on the view: each entity in it has its present content. */
  settled(value: Value): Value {
    if (value === null || typeof value !== "object") return value;
    if (value instanceof NodeValue)
      return this.current(value) ?? new NodeValue(value.id, [], NOTHING);
    if (value instanceof EdgeValue)
      return (
        this.current(value) ?? new EdgeValue(value.id, value.type, value.from, value.to, NOTHING)
      );
    if (!containsEntity(value)) return value;
    if (isList(value)) return value.map((item) => this.settled(item));
    if (isMap(value)) return new Map([...value].map(([key, item]) => [key, this.settled(item)]));
    const { nodes, edges } = value as PathValue;
    return new PathValue(this.settled(nodes) as NodeValue[], this.settled(edges) as EdgeValue[]);
  }

  /** Records that the statement depends on the entity's content. */
  markRead(kind: EntityKind, key: Key): void {
    if (key > 0) this.#writeSet.reads?.add(kind, key, this.keyed.version);
  }

  #read(kind: EntityKind, key: Key): NodeEntry | EdgeEntry | undefined {
    const entry = this.#entry(kind, key);
    if (entry === undefined) this.markRead(kind, key);
    return entry;
  }

  #entry(kind: EntityKind, key: Key): NodeEntry | EdgeEntry | undefined {
    const { byKey } = kind === "node" ? this.#writeSet.nodes : this.#writeSet.edges;
    return byKey.size === 0 ? undefined : byKey.get(key);
  }

  #table(kind: EntityKind): KeyedGraph["nodes" | "edges"] {
    return kind === "node" ? this.keyed.nodes : this.keyed.edges;
  }
}

export function containsEntity(value: Value): boolean {
  if (value === null || typeof value !== "object") return false;
  if (isList(value)) return value.some(containsEntity);
  if (isMap(value)) return [...value.values()].some(containsEntity);
  return value instanceof NodeValue || value instanceof EdgeValue || value instanceof PathValue;
}
