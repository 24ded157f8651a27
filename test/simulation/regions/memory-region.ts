import { compareUtf8, type RegionId } from "../../../pkg/base/index.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import type { ApplyResult, Digest, Entry } from "../../../pkg/replication/ports/index.ts";
import { StateEngine } from "../../../pkg/storage/apply/state-engine.ts";
import { openSession, type RegionalOptions } from "../../../pkg/storage/crdt/apply/open-session.ts";
import { RegionalRules } from "../../../pkg/storage/crdt/apply/regional-rules.ts";
import type { Region } from "../../../pkg/storage/crdt/codec/region-record.ts";
import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import type { Image, Resolver } from "../../../pkg/storage/crdt/conflicts/conflict-resolver.ts";
import {
  CONFLICT_MARKS,
  openConflictsOf,
} from "../../../pkg/storage/crdt/conflicts/open-conflicts.ts";
import type { RegionRules } from "../../../pkg/storage/crdt/merge/rules.ts";
import type {
  ChangeRun,
  EntityIndexing,
  RegionStore,
  TextRecord,
} from "../../../pkg/storage/crdt/store/region-store.ts";
import type { IndexRecord } from "../../../pkg/storage/graph/records.ts";
import { definitionOf, isDefinition } from "../../../pkg/storage/index/definitions.ts";
import { MemoryStore } from "../../../pkg/storage/memory/memory-store.ts";
import { definitionLine } from "./schema-model.ts";

/** An in-memory `RegionStore`. */
class MemoryRegionStore extends MemoryStore implements RegionStore {
  readonly entities = new Map<string, { readonly record: TextRecord; marks: number }>();
  readonly #edgeKeys = new Map<string, Set<string>>();
  readonly #notes = new Map<string, TextRecord>();
  readonly changes = new Map<string, { seq: number; text: string }[]>();

  copyFrom(other: MemoryRegionStore): void {
    for (const [id, node] of other.nodes) this.nodes.set(id, node);
    for (const [id, edge] of other.edges) this.changeEdge(id, undefined, edge);
    for (const [id, index] of other.indexes) this.indexes.set(id, index);
    this.rows = [...other.rows];
    for (const [key, { record, marks }] of other.entities)
      this.entities.set(key, { record, marks });
    for (const [node, keys] of other.#edgeKeys) this.#edgeKeys.set(node, new Set(keys));
    for (const [id, note] of other.#notes) this.#notes.set(id, note);
    for (const [origin, kept] of other.changes) this.changes.set(origin, [...kept]);
  }

  allIndexes(): Iterable<IndexRecord> {
    return this.indexes.values();
  }

  entity(key: string): TextRecord | undefined {
    return this.entities.get(key)?.record;
  }

  changeEntity(
    before: TextRecord | undefined,
    after: TextRecord | undefined,
    { marks, addedEndpoints: newEnds, removedEndpoints: oldEnds }: EntityIndexing,
  ): void {
    const { id } = (after ?? before) as TextRecord;
    for (const end of oldEnds) this.#edgeKeys.get(end)?.delete(id);
    if (after === undefined) this.entities.delete(id);
    else this.entities.set(id, { record: after, marks });
    for (const end of newEnds) {
      const keys = this.#edgeKeys.get(end) ?? new Set();
      this.#edgeKeys.set(end, keys.add(id));
    }
  }

  markEntity(key: string, marks: number): void {
    const found = this.entities.get(key);
    if (found !== undefined) found.marks = marks;
  }

  edgeKeysAt(nodeId: string): readonly string[] {
    return [...(this.#edgeKeys.get(nodeId) ?? [])].sort(compareUtf8);
  }

  markedKeys(marks: number, after: string, limit: number): readonly string[] {
    return [...this.entities]
      .filter(([key, entity]) => (entity.marks & marks) > 0 && compareUtf8(key, after) > 0)
      .map(([key]) => key)
      .sort(compareUtf8)
      .slice(0, limit);
  }

  notes(): Iterable<TextRecord> {
    return this.#notes.values();
  }

  changeNote(before: TextRecord | undefined, after: TextRecord | undefined): void {
    if (after !== undefined) this.#notes.set(after.id, after);
    else if (before !== undefined) this.#notes.delete(before.id);
  }

  /** Changes appended since the last `takeAppended`, including those dropped since. */
  appended: ChangeRun[] = [];

  appendChanges(run: ChangeRun): void {
    const { origin, firstSeq, texts } = run;
    this.appended.push(run);
    const kept = this.changes.get(origin) ?? [];
    for (const [at, text] of texts.entries()) kept.push({ seq: firstSeq + at, text });
    this.changes.set(origin, kept);
  }

  dropChanges(origin: string, upTo: number): void {
    const kept = this.changes.get(origin) ?? [];
    this.changes.set(
      origin,
      kept.filter(({ seq }) => seq > upTo),
    );
  }
}

/** One node's state machine without a disk, fast enough for many runs. */
export class MemoryRegion {
  readonly #store = new MemoryRegionStore();
  readonly #options: RegionalOptions;
  readonly #rules: RegionalRules;
  readonly #engine: StateEngine<RegionalRules>;

  constructor(rules: RegionRules, resolver?: Resolver) {
    this.#options = { rules, resolver };
    this.#rules = new RegionalRules(this.#store, this.#options);
    this.#engine = new StateEngine(this.#rules, this.#store, 5_000);
  }

  /** An independent deep copy. */
  copy(): MemoryRegion {
    const { rules, resolver } = this.#options;
    const twin = new MemoryRegion(rules, resolver);
    twin.#store.copyFrom(this.#store);
    twin.#rules.reload();
    twin.#engine.load(this.#engine.state(), twin.#store.rows);
    return twin;
  }

  get applied(): number {
    return this.#engine.position.index;
  }

  get region(): Region | undefined {
    return this.#rules.region;
  }

  get level(): number {
    return this.#rules.level;
  }

  get hasUnpublishedSchema(): boolean {
    return this.#rules.hasUnpublishedSchema;
  }

  apply(entries: readonly Entry[]): readonly ApplyResult[] {
    const results = this.#engine.apply(entries);
    this.#engine.state();
    this.#rules.flush();
    return results;
  }

  digest(): Digest {
    return { position: this.#engine.position, shards: this.#engine.shards() };
  }

  /** @throws ReplicationError `COMPACTED` */
  changesOf(origin: RegionId, after: number, countMax: number): readonly string[] {
    if (after < (this.region?.floor.get(origin) ?? 0)) {
      throw new ReplicationError("COMPACTED", `change ${after + 1} is no longer retained`);
    }
    const kept = this.#store.changes.get(origin) ?? [];
    return kept
      .filter(({ seq }) => seq > after)
      .slice(0, countMax)
      .map(({ text }) => text);
  }

  /** The region's changes appended since the last call. */
  takeAppended(origin: RegionId): readonly string[] {
    const runs = this.#store.appended.filter((run) => run.origin === origin);
    this.#store.appended = [];
    return runs.flatMap(({ texts }) => texts);
  }

  conflicts(): readonly Conflict[] {
    const session = openSession(this.#store, this.region as Region, this.#options);
    const keys = this.#store.markedKeys(CONFLICT_MARKS, "", 1_000);
    return keys.flatMap((key) => openConflictsOf(key, session));
  }

  /** The current indexes and constraints. */
  schema(): readonly string[] {
    return [...this.#store.allIndexes()]
      .map((index) => definitionLine(isDefinition(index) ? definitionOf(index) : index))
      .sort();
  }

  image(key: string): Image | undefined {
    return openSession(this.#store, this.region as Region, this.#options).state.image(key);
  }

  /** The key, labels, properties and shape of every visible entity. */
  graph(): readonly string[] {
    const nodes = [...this.#store.nodes.values()].map(({ id, labels, properties }) =>
      JSON.stringify([`n:${id}`, JSON.parse(labels), JSON.parse(properties), null]),
    );
    const edges = [...this.#store.edges.values()].map(({ id, from, to, type, properties }) =>
      JSON.stringify([`e:${id}`, [], JSON.parse(properties), { from, to, type }]),
    );
    return [...nodes, ...edges].sort();
  }
}
