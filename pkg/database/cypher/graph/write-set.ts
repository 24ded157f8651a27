import { compareUtf8 } from "../../../base/index.ts";
import type { QuerySource } from "../../../storage/graph-source.ts";
import type { ChangePosition, EntityKind, Key } from "../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  edgeFromStored,
  NodeValue,
  nodeFromStored,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { type NetChanges, netChanges } from "./changes.ts";
import type { Annotations, EdgeEntry, Entries, NodeEntry } from "./entries.ts";
import { ReadTracker } from "./read-tracker.ts";
import { loadEdge, loadNode, type SavedWriteSet, saveEdge, saveNode } from "./saved-write-set.ts";
import { incrementedAfter, originAfter, type WriteRole } from "./write-roles.ts";
import { WrittenEntities } from "./written-entities.ts";

/** The version of an entity that the commit validates; 0 if it did not exist. */
export interface ReadSetEntry {
  readonly version: number;
}

type UndoRecord =
  | { readonly node: string; readonly before: NodeEntry | undefined }
  | { readonly edge: string; readonly before: EdgeEntry | undefined };

const NO_PROPERTIES: ValueMap = new Map();
const NO_LABELS: ReadonlyMap<string, boolean> = new Map();

export interface WriteSetOptions {
  /** Remember which entities were read, because a later statement may write them. The default. */
  readonly tracking?: boolean;
}

/**
 * A transaction's uncommitted writes, layered over an immutable snapshot. `GraphView` merges the two
 * for reads. A new entity has a negative key until it is committed.
 */
export class WriteSet {
  readonly nodes = new WrittenEntities<NodeEntry>();
  readonly edges = new WrittenEntities<EdgeEntry>();
  /** Undefined without tracking. */
  readonly reads: ReadTracker | undefined;
  /** True while reads need neither the writes nor tracking, and go straight to the snapshot. */
  isPassThrough: boolean;
  /** Changes whenever a key may have come to mean something else. */
  epoch = 0;
  /** The number of `IN TRANSACTIONS` batches committed so far. */
  commits = 0;
  /** Whether the statement has ended at least one such batch. */
  isBatched = false;
  /** For PROFILE: the entities that scans and traversals have found, and the reads of their content. */
  hits = 0;
  #source: QuerySource;
  #generation: number;
  readonly #undoLog: UndoRecord[] = [];
  readonly #readSet = new Map<string, ReadSetEntry>();
  /** The snapshot on which the stored entries are based, once there is one. */
  #basedOn: ChangePosition | undefined;
  #lastKey = 0;

  constructor(source: QuerySource, { tracking = true }: WriteSetOptions = {}) {
    this.#source = source;
    this.#generation = source.keyed.generation;
    this.reads = tracking ? new ReadTracker() : undefined;
    this.isPassThrough = !tracking;
  }

  get source(): QuerySource {
    return this.#source;
  }

  /** The hits, and the visits of written entities that are no hits. */
  get work(): number {
    const { nodes, edges } = this;
    return this.hits + nodes.writes + nodes.probes + edges.writes + edges.probes;
  }

  /** Increases whenever the graph that the transaction sees may have changed. */
  get revision(): number {
    return this.epoch + this.nodes.writes + this.edges.writes;
  }

  /** True if nothing was written. */
  get isClean(): boolean {
    return this.nodes.byId.size === 0 && this.edges.byId.size === 0;
  }

  /**
   * The versions on which the writes rest, by `n:` or `e:` and id: those of the written entities, and
   * of those whose ids `isTaken` has found. If an entity changed between an earlier statement's read
   * and its first write, the version is an older one than its entry's.
   */
  get readSet(): ReadonlyMap<string, ReadSetEntry> {
    return this.#readSet;
  }

  /** The net changes against the snapshot. Only these are written to the log at commit. */
  changes(): NetChanges {
    return netChanges(this.nodes.byId, this.edges.byId);
  }

  /** Every written entity, including those that ended up unchanged or were deleted again. */
  get entries(): Entries {
    return { nodes: this.nodes.byId, edges: this.edges.byId };
  }

  /** The entities written since the last `rebase`, that is, by the latest statement, or since a savepoint. */
  latestEntries(mark = 0): Entries {
    const nodes = new Map<string, NodeEntry>();
    const edges = new Map<string, EdgeEntry>();
    for (const undo of this.#undoLog.slice(mark)) {
      if ("node" in undo) nodes.set(undo.node, this.nodes.byId.get(undo.node) as NodeEntry);
      else edges.set(undo.edge, this.edges.byId.get(undo.edge) as EdgeEntry);
    }
    return { nodes, edges };
  }

  /**
   * Rebases the writes onto a newer snapshot, for the transaction's next statement. It reads only the
   * entities that others have changed, unless those outnumber the written ones.
   */
  rebase(source: QuerySource): void {
    const isRestored = this.#moveTo(source);
    const { nodes, edges } = this;
    const stored = nodes.storedCount + edges.storedCount;
    // An orphan's id may be in use again, under a key that no entry has.
    const hasKeys = !isRestored && nodes.orphanCount + edges.orphanCount === 0;
    const basedOn = this.#basedOn;
    this.#basedOn = undefined;
    if (stored === 0 && !isRestored) return;
    const commits =
      hasKeys && basedOn !== undefined ? source.keyed.changesSince(basedOn, stored) : undefined;
    const changedNodes = commits?.map((commit) => commit.nodes);
    const changedEdges = commits?.map((commit) => commit.edges);
    for (const entry of nodes.among(changedNodes)) this.#rebaseNode(entry, isRestored);
    for (const entry of edges.among(changedEdges)) this.#rebaseEdge(entry, isRestored);
    this.#basedOn = source.keyed.changePosition();
  }

  /** Rolls back a batch whose commit has failed, and moves to a newer snapshot. */
  abandonBatch(source: QuerySource): void {
    this.undoTo(0);
    this.#readSet.clear();
    this.reads?.clear();
    this.isBatched = true;
    this.rebase(source);
  }

  /** Clears the write set and the read set after a commit. */
  reset(source: QuerySource): void {
    this.#moveTo(source);
    this.#basedOn = undefined;
    this.commits += 1;
    this.isBatched = true;
    for (const part of [this.nodes, this.edges, this.#readSet, this.reads]) part?.clear();
    this.isPassThrough = this.reads === undefined;
  }

  /** The state between two statements. */
  save(): SavedWriteSet {
    return {
      nodes: [...this.nodes.byId.values()].map(saveNode),
      edges: [...this.edges.byId.values()].map(saveEdge),
      readSet: [...this.#readSet],
      reads: this.reads?.save(),
      lastKey: this.#lastKey,
    };
  }

  /**
   * Fills a new write set, and rebases the writes onto its snapshot.
   * @param isRestored - whether the store has been replaced since they were saved
   */
  load({ nodes, edges, readSet, reads, lastKey }: SavedWriteSet, isRestored: boolean): void {
    for (const node of nodes) this.nodes.set(node.value.id, loadNode(node));
    for (const edge of edges) this.edges.set(edge.value.id, loadEdge(edge));
    for (const [key, entry] of readSet) this.#readSet.set(key, entry);
    if (reads !== undefined) this.reads?.load(reads);
    this.#lastKey = lastKey;
    this.isPassThrough &&= this.isClean;
    if (isRestored) this.#generation -= 1;
    this.rebase(this.#source);
  }

  /** Returns a savepoint for `undoTo`. It is valid until the next `rebase`. */
  mark(): number {
    return this.#undoLog.length;
  }

  undoTo(mark: number): void {
    while (this.#undoLog.length > mark) {
      const undo = this.#undoLog.pop() as UndoRecord;
      if ("node" in undo) this.nodes.set(undo.node, undo.before);
      else this.edges.set(undo.edge, undo.before);
    }
  }

  // ---- reading ----

  /** The key of an id in the write set or the snapshot, even if the transaction has deleted it. */
  findNode(id: string): Key | undefined {
    return this.nodes.byId.get(id)?.key ?? this.#source.keyed.nodes.find(id);
  }

  findEdge(id: string): Key | undefined {
    return this.edges.byId.get(id)?.key ?? this.#source.keyed.edges.find(id);
  }

  /** Whether the id is used by an entity in the snapshot or the write set, even a deleted one. */
  isTaken(kind: EntityKind, id: string): boolean {
    if ((kind === "node" ? this.nodes : this.edges).byId.has(id)) return true;
    const table = this.#source.keyed[kind === "node" ? "nodes" : "edges"];
    const key = table.find(id);
    if (key !== undefined) this.#recordVersion(kind, id, table.record(key)?.version ?? 0);
    return key !== undefined;
  }

  /** Labels in use, including those in the write set. May include labels of deleted nodes. */
  labels(): readonly string[] {
    return namesOf(this.#source.labels(), this.nodes.names());
  }

  edgeTypes(): readonly string[] {
    return namesOf(this.#source.edgeTypes(), this.edges.names());
  }

  propertyKeys(): readonly string[] {
    const written = [...this.nodes.propertyKeys(), ...this.edges.propertyKeys()];
    return namesOf(this.#source.propertyKeys(), written);
  }

  // ---- writing ----

  createNode(id: string, labels: readonly string[], properties: ValueMap): NodeEntry {
    const value = new NodeValue(id, labelSet(labels), properties);
    return this.#writeNode({
      key: this.#newKey(),
      base: undefined,
      value,
      patch: NO_PROPERTIES,
      labels: NO_LABELS,
      incremented: undefined,
      origin: undefined,
      deleted: false,
    });
  }

  createEdge(value: EdgeValue, source: Key, target: Key): EdgeEntry {
    return this.#writeEdge({
      key: this.#newKey(),
      source,
      target,
      base: undefined,
      value,
      patch: NO_PROPERTIES,
      incremented: undefined,
      origin: undefined,
      deleted: false,
    });
  }

  /**
   * The entry of a node, or a new one that has not been written yet. It does not count as a read.
   * @returns undefined if the node does not exist or has been deleted
   */
  nodeEntry(key: Key): NodeEntry | undefined {
    const known = this.nodes.byKey.get(key);
    if (known !== undefined) return known.deleted ? undefined : known;
    const base = this.#source.keyed.nodes.record(key);
    return (
      base && {
        key,
        base,
        value: nodeFromStored(base),
        patch: NO_PROPERTIES,
        labels: NO_LABELS,
        incremented: undefined,
        origin: undefined,
        deleted: false,
      }
    );
  }

  edgeEntry(key: Key): EdgeEntry | undefined {
    const known = this.edges.byKey.get(key);
    if (known !== undefined) return known.deleted ? undefined : known;
    const base = this.#source.keyed.edges.record(key);
    if (base === undefined) return undefined;
    const { source, target } = base;
    return {
      key,
      source,
      target,
      base,
      value: edgeFromStored(base),
      patch: NO_PROPERTIES,
      incremented: undefined,
      origin: undefined,
      deleted: false,
    };
  }

  /** Writes properties and labels. A null value removes the property. */
  patch(
    entry: NodeEntry | EdgeEntry,
    patch: ValueMap,
    labels = NO_LABELS,
    role: WriteRole = "computed",
  ): void {
    const merged = entry.patch.size === 0 ? patch : new Map([...entry.patch, ...patch]);
    const incremented = incrementedAfter(entry, patch, role);
    const origin = entry.origin && originAfter(entry.origin, patch, role);
    if ("source" in entry) {
      this.#writeEdge({
        ...entry,
        value: withPatch(entry.value, patch),
        patch: merged,
        incremented,
        origin,
      });
      return;
    }
    const { id, labels: had, properties } = entry.value;
    const value = new NodeValue(id, relabeled(had, labels), patched(properties, patch));
    const written = labels.size === 0 ? entry.labels : new Map([...entry.labels, ...labels]);
    this.#writeNode({ ...entry, value, patch: merged, incremented, origin, labels: written });
  }

  annotate(entry: NodeEntry | EdgeEntry, annotations: Annotations): void {
    if ("source" in entry) this.#writeEdge({ ...entry, ...annotations });
    else this.#writeNode({ ...entry, ...annotations });
  }

  /** Does not delete a node's relationships. The caller must ensure that none remain. */
  delete(entry: NodeEntry | EdgeEntry): void {
    if ("source" in entry) this.#writeEdge({ ...entry, deleted: true });
    else this.#writeNode({ ...entry, deleted: true });
  }

  // ---- internals ----

  /** @returns whether the store has been replaced, so that no key is valid any more */
  #moveTo(source: QuerySource): boolean {
    const isRestored = source.keyed.generation !== this.#generation;
    this.#source = source;
    this.#generation = source.keyed.generation;
    this.#undoLog.length = 0;
    this.epoch += 1;
    if (isRestored) this.reads?.forgetKeys();
    return isRestored;
  }

  #rebaseNode(entry: NodeEntry, isRestored: boolean): void {
    if (entry.base === undefined) return;
    const { nodes } = this.#source.keyed;
    const { id } = entry.value;
    const key = nodes.find(id) ?? this.#orphanKey(entry);
    const base = (key > 0 ? nodes.record(key) : undefined) ?? entry.base;
    if (key === entry.key && base.version === entry.base.version && !isRestored) return;
    const properties = patched(nodeFromStored(base).properties, entry.patch);
    const value = new NodeValue(id, relabeled(base.labels, entry.labels), properties);
    this.nodes.set(id, { ...entry, key, base, value });
  }

  #rebaseEdge(entry: EdgeEntry, isRestored: boolean): void {
    if (entry.base === undefined && !isRestored) return;
    const { edges } = this.#source.keyed;
    const { id } = entry.value;
    const key = entry.base === undefined ? entry.key : (edges.find(id) ?? this.#orphanKey(entry));
    const base = (key > 0 ? edges.record(key) : undefined) ?? entry.base;
    if (key === entry.key && base?.version === entry.base?.version && !isRestored) return;
    const value = base === undefined ? entry.value : withPatch(edgeFromStored(base), entry.patch);
    const source = this.findNode(value.from) ?? 0;
    const target = this.findNode(value.to) ?? 0;
    this.edges.set(id, { ...entry, key, source, target, base, value });
  }

  /** The key of a written entity that the snapshot no longer has. */
  #orphanKey({ key }: NodeEntry | EdgeEntry): Key {
    return key < 0 ? key : this.#newKey();
  }

  #newKey(): Key {
    this.#lastKey -= 1;
    return this.#lastKey;
  }

  #writeNode(entry: NodeEntry): NodeEntry {
    const { id } = entry.value;
    const before = this.nodes.set(id, entry);
    this.#undoLog.push({ node: id, before });
    if (before === undefined) this.#onFirstWrite("node", entry);
    return entry;
  }

  #writeEdge(entry: EdgeEntry): EdgeEntry {
    const { id } = entry.value;
    const before = this.edges.set(id, entry);
    this.#undoLog.push({ edge: id, before });
    if (before === undefined) this.#onFirstWrite("edge", entry);
    return entry;
  }

  #onFirstWrite(kind: EntityKind, { key, base }: NodeEntry | EdgeEntry): void {
    this.isPassThrough = false;
    if (base === undefined) return;
    this.#basedOn ??= this.#source.keyed.changePosition();
    this.#recordVersion(
      kind,
      base.id,
      Math.min(base.version, this.reads?.readAt(kind, key) ?? Infinity),
    );
  }

  #recordVersion(kind: EntityKind, id: string, version: number): void {
    const key = `${kind === "node" ? "n" : "e"}:${id}`;
    if (!this.#readSet.has(key)) this.#readSet.set(key, { version });
  }
}

/** Sorts labels, and removes duplicates. */
export const labelSet = (labels: readonly string[]): readonly string[] =>
  labels.length < 2 ? labels : [...new Set(labels)].sort(compareUtf8);

function relabeled(
  labels: readonly string[],
  written: ReadonlyMap<string, boolean>,
): readonly string[] {
  if (written.size === 0) return labels;
  const all = new Set(labels);
  for (const [label, isSet] of written) isSet ? all.add(label) : all.delete(label);
  return [...all].sort(compareUtf8);
}

function withPatch({ id, type, from, to, properties }: EdgeValue, patch: ValueMap): EdgeValue {
  return new EdgeValue(id, type, from, to, patched(properties, patch));
}

function namesOf(stored: readonly string[], own: readonly string[]): readonly string[] {
  return own.length === 0 ? stored : [...new Set([...stored, ...own])].sort(compareUtf8);
}

function patched(properties: ValueMap, patch: ValueMap): ValueMap {
  if (patch.size === 0) return properties;
  const next = new Map(properties);
  for (const [key, value] of patch) {
    if (value === null) next.delete(key);
    else next.set(key, value);
  }
  return next;
}
