import { compareUtf8 } from "../../base/index.js";
import type {
  EdgeFilter,
  GraphSource,
  RangeEntry,
  RangeSeek,
  SourceEdge,
  SourceNode,
} from "../../storage/graph-source.js";
import {
  EdgeValue,
  edgeFromStored,
  equals,
  groupingKey,
  NodeValue,
  nodeFromStored,
  storedText,
  type Value,
  type ValueMap,
} from "../../values/index.js";
import { CYPHER_LIMITS } from "../limits.js";
import { type NetChanges, netChanges } from "./changes.js";
import type { EdgeEntry, Entries, NodeEntry } from "./entries.js";
import { IdSet } from "./id-set.js";

/** One page of a scan. `after` is the cursor of the next page, or undefined at the end. */
export interface Page<T, Cursor = string> {
  readonly items: readonly T[];
  readonly after: Cursor | undefined;
}

/** A read set entry: the state of an entity at its first access, which the commit validates. */
export interface ReadSetEntry {
  /** The log index of the entity's last write, or 0 if it did not exist. */
  readonly version: number;
  /** False if only the id was used, so that the result does not depend on the entity's content. */
  read: boolean;
}

type UndoRecord =
  | { readonly node: string; readonly before: NodeEntry | undefined }
  | { readonly edge: string; readonly before: EdgeEntry | undefined };

interface ValueIndex {
  readonly label: string;
  readonly property: string;
  readonly ids: Map<unknown, IdSet>;
}

const NO_PROPERTIES: ValueMap = new Map();
const NO_LABELS: ReadonlyMap<string, boolean> = new Map();

export interface WriteSetOptions {
  /** Track the read set for validation at commit. Off for read-only statements. */
  readonly tracking?: boolean;
}

/**
 * A transaction's uncommitted writes, layered over an immutable snapshot, and its read set. Reads
 * merge the two layers. Returned values are immutable, so use `currentNode` and `currentEdge` to
 * see later writes.
 */
export class WriteSet {
  #source: GraphSource;
  readonly #tracking: boolean;
  readonly #nodes = new Map<string, NodeEntry>();
  readonly #edges = new Map<string, EdgeEntry>();
  readonly #nodeIds = new IdSet();
  readonly #edgeIds = new IdSet();
  readonly #byLabel = new Map<string, IdSet>();
  /** The ids of the relationships in the write set, indexed by start node and by end node. */
  readonly #byEnd = new Map<string, IdSet>();
  /** Written nodes by indexed property value. Each index is built on its first seek. */
  readonly #byValue = new Map<string, ValueIndex>();
  readonly #undoLog: UndoRecord[] = [];
  readonly #readSet = new Map<string, ReadSetEntry>();
  #readSetOverflow = false;
  #commits = 0;
  /** The undo log position at which the `IN TRANSACTIONS` batch being committed starts. */
  #batchMark = 0;
  /**
   * Cache of entities refetched in the current `IN TRANSACTIONS` batch; null for a deleted one.
   * Each batch reads a newer snapshot, so a node or relationship that the query read in an earlier
   * batch may be stale and must be refetched. Undefined until the first batch ends.
   */
  #reread: Map<string, NodeValue | EdgeValue | null> | undefined;

  constructor(source: GraphSource, options: WriteSetOptions = {}) {
    this.#source = source;
    this.#tracking = options.tracking ?? true;
  }

  get source(): GraphSource {
    return this.#source;
  }

  /** True if nothing was written, so reads come straight from the snapshot. */
  get isClean(): boolean {
    return this.#nodes.size === 0 && this.#edges.size === 0;
  }

  /** The read set, keyed by `n:` or `e:` plus the entity id. */
  get readSet(): ReadonlyMap<string, ReadSetEntry> {
    return this.#readSet;
  }

  /**
   * True if the read set exceeded its size limit, so that some reads were not recorded. The current
   * statement's writes are still validated at commit, but a concurrent change goes undetected if it
   * falls between one statement's read of an entity and a later statement's write.
   */
  get readSetOverflow(): boolean {
    return this.#readSetOverflow;
  }

  /** Returns the net changes against the snapshot. Only these are written to the log at commit. */
  changes(): NetChanges {
    return netChanges(this.#nodes, this.#edges);
  }

  /** Every written entity, including those that ended up unchanged or were deleted again. */
  get entries(): Entries {
    return { nodes: this.#nodes, edges: this.#edges };
  }

  /** The entities written since the last `rebase`, that is, by the latest statement. */
  latestEntries(): Entries {
    const nodes = new Map<string, NodeEntry>();
    const edges = new Map<string, EdgeEntry>();
    for (const undo of this.#undoLog) {
      if ("node" in undo) nodes.set(undo.node, this.#nodes.get(undo.node) as NodeEntry);
      else edges.set(undo.edge, this.#edges.get(undo.edge) as EdgeEntry);
    }
    return { nodes, edges };
  }

  /** Rebases the writes onto a newer snapshot, for the transaction's next statement. */
  rebase(source: GraphSource): void {
    this.#source = source;
    this.#undoLog.length = 0;
    for (const [id, entry] of this.#nodes) {
      if (entry.base === undefined) continue;
      const base = source.node(id) ?? entry.base;
      const labels = new Set(base.labels);
      for (const [label, set] of entry.labels) set ? labels.add(label) : labels.delete(label);
      const properties = patched(nodeFromStored(base).properties, entry.patch);
      const value = new NodeValue(id, [...labels].sort(compareUtf8), properties);
      this.#replaceNode(id, { ...entry, base, value });
    }
    for (const [id, entry] of this.#edges) {
      if (entry.base === undefined) continue;
      const base = source.edge(id) ?? entry.base;
      const properties = patched(edgeFromStored(base).properties, entry.patch);
      const value = new EdgeValue(id, base.type, base.from, base.to, properties);
      this.#replaceEdge(id, { ...entry, base, value });
    }
  }

  /** The number of `IN TRANSACTIONS` batches committed so far. */
  get commits(): number {
    return this.#commits;
  }

  /** Whether the statement has ended at least one `IN TRANSACTIONS` batch. */
  get isBatched(): boolean {
    return this.#reread !== undefined;
  }

  /**
   * Declares that the writes since the savepoint `mark` form an `IN TRANSACTIONS` batch, which the
   * caller commits or abandons next.
   */
  endBatch(mark: number): void {
    this.#batchMark = mark;
  }

  /**
   * Rolls back the current `IN TRANSACTIONS` batch, removes its reads from the read set and moves
   * to a newer snapshot. Uncommitted writes made before the batch stay, with their read set
   * entries.
   */
  abandonBatch(source: GraphSource): void {
    this.undoTo(this.#batchMark);
    for (const key of this.#readSet.keys()) {
      const written = key.startsWith("n:") ? this.#nodes : this.#edges;
      if (!written.has(key.slice(2))) this.#readSet.delete(key);
    }
    this.#readSetOverflow = false;
    this.#reread = new Map();
    this.rebase(source);
  }

  /** Clears the write set and the read set after a commit. */
  reset(source: GraphSource): void {
    this.#source = source;
    this.#commits += 1;
    this.#reread = new Map();
    this.#readSetOverflow = false;
    for (const part of [this.#nodes, this.#edges, this.#byLabel, this.#byEnd]) part.clear();
    this.#byValue.clear();
    this.#readSet.clear();
    for (const id of this.#nodeIds.between(undefined, undefined)) this.#nodeIds.delete(id);
    for (const id of this.#edgeIds.between(undefined, undefined)) this.#edgeIds.delete(id);
    this.#undoLog.length = 0;
  }

  /** Returns a savepoint for `undoTo`. It is valid until the next `rebase`. */
  mark(): number {
    return this.#undoLog.length;
  }

  undoTo(mark: number): void {
    while (this.#undoLog.length > mark) {
      const undo = this.#undoLog.pop() as UndoRecord;
      if ("node" in undo) this.#replaceNode(undo.node, undo.before);
      else this.#replaceEdge(undo.edge, undo.before);
    }
  }

  // ---- reading ----

  node(id: string): NodeValue | undefined {
    const entry = this.#nodes.get(id);
    if (entry !== undefined) return entry.deleted ? undefined : entry.value;
    const found = this.#source.node(id);
    if (this.#tracking) this.#recordAccess(`n:${id}`, found?.version ?? 0, found === undefined);
    return found === undefined ? undefined : nodeFromStored(found);
  }

  edge(id: string): EdgeValue | undefined {
    const entry = this.#edges.get(id);
    if (entry !== undefined) return entry.deleted ? undefined : entry.value;
    const found = this.#source.edge(id);
    if (this.#tracking) this.#recordAccess(`e:${id}`, found?.version ?? 0, found === undefined);
    return found === undefined ? undefined : edgeFromStored(found);
  }

  /** Whether the id is used by an entity in the snapshot or the write set, even a deleted one. */
  isTaken(kind: "node" | "edge", id: string): boolean {
    if (kind === "node") return this.#nodes.has(id) || this.node(id) !== undefined;
    return this.#edges.has(id) || this.edge(id) !== undefined;
  }

  nodes(after: string | undefined, limit: number): Page<NodeValue> {
    return this.#nodePage(this.#source.nodes({ after, limit }), after, limit, this.#nodeIds, false);
  }

  nodesByLabel(label: string, after: string | undefined, limit: number): Page<NodeValue> {
    const found = this.#source.nodesByLabel(label, { after, limit });
    return this.#nodePage(found, after, limit, this.#byLabel.get(label), true);
  }

  /**
   * Returns a page of the nodes with the label whose property equals the value, or undefined if
   * there is no index on that label and property.
   */
  nodesByValue(
    label: string,
    property: string,
    value: Value,
    after: string | undefined,
    limit: number,
  ): Page<NodeValue> | undefined {
    const seek = { label, property, value: storedText(value) };
    const found = this.#source.nodesByValue(seek, { after, limit });
    if (found === undefined) return undefined;
    const own = this.#nodes.size === 0 ? undefined : this.#ownByValue(label, property, value);
    return this.#nodePage(found, after, limit, own, true);
  }

  /**
   * Returns a page of an index range scan. The last page also includes every node with the label
   * that this transaction has written, whatever its values, so the caller must recheck the
   * predicate.
   */
  nodesByRange(
    label: string,
    seek: RangeSeek,
    after: RangeEntry | undefined,
    limit: number,
  ): Page<NodeValue, RangeEntry> {
    const { nodes, last } = this.#source.nodesByRange(seek, { after, limit });
    if (this.#tracking)
      for (const { id, version } of nodes) this.#recordAccess(`n:${id}`, version, true);
    if (this.#nodes.size === 0) return { items: nodes.map(nodeFromStored), after: last };
    const items = nodes.filter(({ id }) => !this.#nodes.has(id)).map(nodeFromStored);
    const ids = last === undefined ? this.#byLabel.get(label)?.between(undefined, undefined) : [];
    const own = (ids ?? []).map((id) => this.#nodes.get(id)?.value as NodeValue);
    return { items: [...items, ...own], after: last };
  }

  edgesOf(
    nodeId: string,
    filter: EdgeFilter,
    after: SourceEdge | undefined,
    limit: number,
  ): Page<EdgeValue, SourceEdge> {
    const found = this.#source.edgesOf(nodeId, filter, { after, limit });
    const last = found.length < limit ? undefined : found.at(-1);
    const own = this.#edges.size === 0 ? undefined : this.#byEnd.get(nodeId);
    const inOrder = edgeOrder(nodeId, filter);
    const written = (own?.between(undefined, undefined) ?? [])
      .map((id) => this.#edges.get(id)?.value as EdgeValue)
      .filter(
        (edge) =>
          matches(edge, nodeId, filter) &&
          (after === undefined || inOrder(edge, after) > 0) &&
          (last === undefined || inOrder(edge, last) <= 0),
      );
    return { items: this.#mergeEdges(found, written.sort(inOrder), inOrder), after: last };
  }

  edges(type: string | undefined, after: string | undefined, limit: number): Page<EdgeValue> {
    const found = this.#source.edges(type, { after, limit });
    const last = found.length < limit ? undefined : found.at(-1)?.id;
    const written = this.#edgeIds
      .between(after, last)
      .map((id) => this.#edges.get(id)?.value as EdgeValue)
      .filter((edge) => type === undefined || edge.type === type);
    return { items: this.#mergeEdges(found, written, inIdOrder), after: last };
  }

  /** Labels in use, including those in the write set. May include labels of deleted nodes. */
  labels(): readonly string[] {
    const own = [...this.#byLabel].flatMap(([label, ids]) => (ids.size > 0 ? [label] : []));
    return namesOf(this.#source.labels(), own);
  }

  edgeTypes(): readonly string[] {
    return namesOf(
      this.#source.edgeTypes(),
      [...this.#edges.values()].map(({ value }) => value.type),
    );
  }

  propertyKeys(): readonly string[] {
    const written = [...this.#nodes.values(), ...this.#edges.values()];
    const own = written.flatMap(({ value }) => [...value.properties.keys()]);
    return namesOf(this.#source.propertyKeys(), own);
  }

  /** Whether reads are recorded in the read set for validation at commit. */
  get isTracking(): boolean {
    return this.#tracking;
  }

  /**
   * Returns the node's current state, or undefined if it was deleted. Marks its content as read.
   */
  currentNode(node: NodeValue): NodeValue | undefined {
    const current = this.peekNode(node);
    if (this.#tracking) this.#markRead(`n:${node.id}`);
    return current;
  }

  /** Like `currentNode`, but for blind writes: does not mark the content as read. */
  peekNode(node: NodeValue): NodeValue | undefined {
    const entry = this.#nodes.size === 0 ? undefined : this.#nodes.get(node.id);
    if (entry === undefined) return this.#reread === undefined ? node : this.#readAgain(node);
    return entry.deleted ? undefined : entry.value;
  }

  currentEdge(edge: EdgeValue): EdgeValue | undefined {
    const current = this.peekEdge(edge);
    if (this.#tracking) this.#markRead(`e:${edge.id}`);
    return current;
  }

  peekEdge(edge: EdgeValue): EdgeValue | undefined {
    const entry = this.#edges.size === 0 ? undefined : this.#edges.get(edge.id);
    if (entry === undefined) return this.#reread === undefined ? edge : this.#readAgain(edge);
    return entry.deleted ? undefined : entry.value;
  }

  // ---- writing ----

  createNode(id: string, labels: readonly string[], properties: ValueMap): NodeValue {
    const value = new NodeValue(id, [...new Set(labels)].sort(compareUtf8), properties);
    const entry = {
      base: undefined,
      value,
      patch: NO_PROPERTIES,
      labels: NO_LABELS,
      deleted: false,
    };
    this.#writeNode(id, entry);
    return value;
  }

  createEdge(id: string, type: string, from: string, to: string, properties: ValueMap): EdgeValue {
    const value = new EdgeValue(id, type, from, to, properties);
    this.#writeEdge(id, { base: undefined, value, patch: NO_PROPERTIES, deleted: false });
    return value;
  }

  /** A null value removes the property. Has no effect on a deleted node. */
  patchNode(node: NodeValue, patch: ValueMap, labels = NO_LABELS): void {
    const entry = this.#nodeEntry(node);
    if (entry.deleted) return;
    const names = new Set(entry.value.labels);
    for (const [label, set] of labels) set ? names.add(label) : names.delete(label);
    const listed = labels.size === 0 ? entry.value.labels : [...names].sort(compareUtf8);
    const value = new NodeValue(node.id, listed, patched(entry.value.properties, patch));
    this.#writeNode(node.id, {
      ...entry,
      value,
      patch: new Map([...entry.patch, ...patch]),
      incremented: withoutKeys(entry.incremented, patch),
      labels: labels.size === 0 ? entry.labels : new Map([...entry.labels, ...labels]),
    });
  }

  patchEdge(edge: EdgeValue, patch: ValueMap): void {
    const entry = this.#edgeEntry(edge);
    if (entry.deleted) return;
    const { id, type, from, to } = entry.value;
    const value = new EdgeValue(id, type, from, to, patched(entry.value.properties, patch));
    const incremented = withoutKeys(entry.incremented, patch);
    const merged = new Map([...entry.patch, ...patch]);
    this.#writeEdge(id, { ...entry, value, patch: merged, incremented });
  }

  /** Like a patch of one property, for a value that is the old one plus a delta. */
  increment(entity: NodeValue | EdgeValue, key: string, value: Value): void {
    const isNode = entity instanceof NodeValue;
    const entries: Map<string, NodeEntry | EdgeEntry> = isNode ? this.#nodes : this.#edges;
    const before = entries.get(entity.id);
    if (isNode) this.patchNode(entity, new Map([[key, value]]));
    else this.patchEdge(entity, new Map([[key, value]]));
    const after = entries.get(entity.id);
    const wasAssigned = before?.patch.has(key) && !before.incremented?.has(key);
    if (after?.base === undefined || wasAssigned) return;
    entries.set(entity.id, { ...after, incremented: new Set(after.incremented).add(key) });
  }

  /** Does not delete the node's relationships. The caller must ensure that none remain. */
  deleteNode(node: NodeValue): void {
    this.#writeNode(node.id, { ...this.#nodeEntry(node), deleted: true });
  }

  deleteEdge(edge: EdgeValue): void {
    this.#writeEdge(edge.id, { ...this.#edgeEntry(edge), deleted: true });
  }

  // ---- internals ----

  #readAgain<T extends NodeValue | EdgeValue>(copy: T): T | undefined {
    const cache = this.#reread as Map<string, NodeValue | EdgeValue | null>;
    const isNode = copy instanceof NodeValue;
    const key = `${isNode ? "n" : "e"}:${copy.id}`;
    let current = cache.get(key);
    if (current === undefined) {
      if (cache.size >= CYPHER_LIMITS.readSetMax) cache.clear();
      current = (isNode ? this.node(copy.id) : this.edge(copy.id)) ?? null;
      cache.set(key, current);
    }
    return (current ?? undefined) as T | undefined;
  }

  #nodeEntry(node: NodeValue): NodeEntry {
    const known = this.#nodes.get(node.id);
    if (known !== undefined) return known;
    const base = this.#source.node(node.id);
    if (this.#tracking) this.#recordAccess(`n:${node.id}`, base?.version ?? 0, false, true);
    const value = this.peekNode(node);
    const deleted = value === undefined;
    return { base, value: value ?? node, patch: NO_PROPERTIES, labels: NO_LABELS, deleted };
  }

  #edgeEntry(edge: EdgeValue): EdgeEntry {
    const known = this.#edges.get(edge.id);
    if (known !== undefined) return known;
    const base = this.#source.edge(edge.id);
    if (this.#tracking) this.#recordAccess(`e:${edge.id}`, base?.version ?? 0, false, true);
    const value = this.peekEdge(edge);
    return { base, value: value ?? edge, patch: NO_PROPERTIES, deleted: value === undefined };
  }

  #writeNode(id: string, entry: NodeEntry): void {
    this.#undoLog.push({ node: id, before: this.#nodes.get(id) });
    this.#replaceNode(id, entry);
  }

  #writeEdge(id: string, entry: EdgeEntry): void {
    this.#undoLog.push({ edge: id, before: this.#edges.get(id) });
    this.#replaceEdge(id, entry);
  }

  /** All node changes go through here, which keeps the in-memory indexes consistent. */
  #replaceNode(id: string, next: NodeEntry | undefined): void {
    const before = this.#nodes.get(id);
    if (before !== undefined && !before.deleted) this.#indexNode(before.value, false);
    if (next === undefined) {
      this.#nodes.delete(id);
      return;
    }
    this.#nodes.set(id, next);
    if (!next.deleted) this.#indexNode(next.value, true);
  }

  #indexNode(node: NodeValue, isPresent: boolean): void {
    if (isPresent) this.#nodeIds.add(node.id);
    else this.#nodeIds.delete(node.id);
    for (const label of node.labels) updateIndex(this.#byLabel, label, node.id, isPresent);
    for (const { label, property, ids } of this.#byValue.values()) {
      const value = node.labels.includes(label) ? (node.properties.get(property) ?? null) : null;
      if (value !== null) updateIndex(ids, groupingKey(value), node.id, isPresent);
    }
  }

  #replaceEdge(id: string, next: EdgeEntry | undefined): void {
    const before = this.#edges.get(id);
    if (before !== undefined && !before.deleted) this.#indexEdge(before.value, false);
    if (next === undefined) {
      this.#edges.delete(id);
      return;
    }
    this.#edges.set(id, next);
    if (!next.deleted) this.#indexEdge(next.value, true);
  }

  #indexEdge(edge: EdgeValue, isPresent: boolean): void {
    if (isPresent) this.#edgeIds.add(edge.id);
    else this.#edgeIds.delete(edge.id);
    updateIndex(this.#byEnd, edge.from, edge.id, isPresent);
    updateIndex(this.#byEnd, edge.to, edge.id, isPresent);
  }

  #ownByValue(label: string, property: string, value: Value): IdSet | undefined {
    const indexKey = JSON.stringify([label, property]);
    let ids = this.#byValue.get(indexKey)?.ids;
    if (ids === undefined) {
      ids = new Map<unknown, IdSet>();
      for (const id of this.#byLabel.get(label)?.between(undefined, undefined) ?? []) {
        const own = this.#nodes.get(id)?.value.properties.get(property) ?? null;
        if (own !== null) updateIndex(ids, groupingKey(own), id, true);
      }
      this.#byValue.set(indexKey, { label, property, ids });
    }
    return equals(value, value) === true ? ids.get(groupingKey(value)) : undefined;
  }

  #nodePage(
    found: readonly SourceNode[],
    after: string | undefined,
    limit: number,
    own: IdSet | undefined,
    read: boolean,
  ): Page<NodeValue> {
    const last = found.length < limit ? undefined : found.at(-1)?.id;
    if (this.#tracking)
      for (const { id, version } of found) this.#recordAccess(`n:${id}`, version, read);
    if (this.#nodes.size === 0) return { items: found.map(nodeFromStored), after: last };
    const items = found.filter(({ id }) => !this.#nodes.has(id)).map(nodeFromStored);
    const written = (own?.between(after, last) ?? []).map((id) => this.#nodes.get(id)?.value);
    return { items: merged(items, written as NodeValue[], inIdOrder), after: last };
  }

  #mergeEdges(
    found: readonly SourceEdge[],
    own: readonly EdgeValue[],
    inOrder: (one: EdgeValue, other: EdgeValue) => number,
  ): readonly EdgeValue[] {
    if (this.#tracking)
      for (const { id, version } of found) this.#recordAccess(`e:${id}`, version, false);
    if (this.#edges.size === 0) return found.map(edgeFromStored);
    const items = found.filter(({ id }) => !this.#edges.has(id)).map(edgeFromStored);
    return merged(items, own, inOrder);
  }

  /**
   * Adds an entity to the read set. Once the set is full, only written entities are added; they are
   * marked as read, because an earlier read of them may have gone unrecorded.
   */
  #recordAccess(key: string, version: number, read: boolean, isWritten = false): void {
    const known = this.#readSet.get(key);
    const isFull = this.#readSet.size >= CYPHER_LIMITS.readSetMax;
    // A blind write does not depend on the version at which the id was first seen.
    if (known?.read === false && isWritten) this.#readSet.set(key, { version, read });
    else if (known !== undefined) known.read ||= read;
    else if (!isFull || isWritten) this.#readSet.set(key, { version, read: read || isFull });
    else this.#readSetOverflow = true;
  }

  #markRead(key: string): void {
    const known = this.#readSet.get(key);
    if (known !== undefined) known.read = true;
  }
}

function withoutKeys(
  keys: ReadonlySet<string> | undefined,
  patch: ValueMap,
): ReadonlySet<string> | undefined {
  return keys && new Set([...keys].filter((key) => !patch.has(key)));
}

function updateIndex<K>(sets: Map<K, IdSet>, key: K, id: string, isPresent: boolean): void {
  let ids = sets.get(key);
  if (ids === undefined) {
    ids = new IdSet();
    sets.set(key, ids);
  }
  if (isPresent) ids.add(id);
  else ids.delete(id);
}

function namesOf(stored: readonly string[], own: readonly string[]): readonly string[] {
  return own.length === 0 ? stored : [...new Set([...stored, ...own])].sort(compareUtf8);
}

export function patched(properties: ValueMap, patch: ValueMap): ValueMap {
  if (patch.size === 0) return properties;
  const next = new Map(properties);
  for (const [key, value] of patch) {
    if (value === null) next.delete(key);
    else next.set(key, value);
  }
  return next;
}

function matches(edge: EdgeValue, nodeId: string, filter: EdgeFilter): boolean {
  if (filter.type !== undefined && edge.type !== filter.type) return false;
  const { direction, other } = filter;
  const leaves = edge.from === nodeId && (other === undefined || edge.to === other);
  const arrives = edge.to === nodeId && (other === undefined || edge.from === other);
  return (direction !== "in" && leaves) || (direction !== "out" && arrives);
}

const inIdOrder = (one: { readonly id: string }, other: { readonly id: string }): number =>
  compareUtf8(one.id, other.id);

/**
 * Returns a comparator for the order in which a `GraphSource` lists a node's edges: outgoing before
 * incoming, then by the other node's id if the filter names a type, then by edge id.
 */
function edgeOrder(nodeId: string, { direction, type }: EdgeFilter) {
  type Edge = Pick<EdgeValue, "id" | "from" | "to">;
  const isIncoming = (edge: Edge) => Number(direction === "in" || edge.from !== nodeId);
  const otherEnd = (edge: Edge) => (isIncoming(edge) ? edge.from : edge.to);
  return (one: Edge, other: Edge): number =>
    isIncoming(one) - isIncoming(other) ||
    (type === undefined ? 0 : compareUtf8(otherEnd(one), otherEnd(other))) ||
    inIdOrder(one, other);
}

/** Merges two sorted lists. */
function merged<T>(
  left: readonly T[],
  right: readonly T[],
  inOrder: (one: T, other: T) => number,
): readonly T[] {
  if (right.length === 0) return left;
  if (left.length === 0) return right;
  const all: T[] = [];
  let at = 0;
  for (const item of left) {
    while (at < right.length && inOrder(right[at] as T, item) < 0) all.push(right[at++] as T);
    all.push(item);
  }
  for (; at < right.length; at += 1) all.push(right[at] as T);
  return all;
}
