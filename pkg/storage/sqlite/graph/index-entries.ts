import { crc32 } from "node:zlib";
import { compareUtf8, type JsonObject } from "../../../base/index.ts";
import { isFeatureEnabled } from "../../apply/format-level.ts";
import type { IndexRecord } from "../../graph/records.ts";
import { entryKey, isOnRelationships } from "../../index/definitions.ts";
import type { EntityRecord } from "../../index/membership.ts";
import { orderedBy, rangeKey } from "../../index/range-key.ts";
import { BatchedInsert } from "../batched-insert.ts";
import {
  type Connection,
  limitedBy,
  type Prepare,
  type Statement,
  statementCache,
} from "../connection.ts";
import { FulltextIndexes } from "../fulltext/fulltext-indexes.ts";
import type { BackgroundWork } from "../model.ts";
import { IndexedEntities } from "./indexed-entities.ts";
import { propertiesText } from "./stored-properties.ts";

export interface BackfillSizes {
  /**
   * Maximum number of entities or index entries that one step of an index backfill processes. Steps
   * run between writes, so a write waits for at most one step.
   */
  readonly step: number;
  /**
   * Number of index entries that are collected and sorted by key before insertion. If they were
   * inserted in id order, each entry would dirty a different page.
   */
  readonly batch: number;
}

/** Maximum total size, in characters, of the properties that one backfill step reads. */
const STEP_CHARS = 1024 * 1024;

const SIZES: BackfillSizes = { step: 500, batch: 50_000 };

export interface StoredIndex extends IndexRecord {
  readonly id: number;
}

/**
 * The entries that one index keeps for one kind of lookup. Entries for equality lookups are stored
 * under the index id, and ordered entries for range scans under the negated id.
 */
interface EntrySet extends Pick<IndexRecord, "label" | "property"> {
  readonly id: number;
}

/**
 * The backfill progress of each entry set, by its id: the id of the last entity indexed, or null when
 * the backfill is complete. An equality lookup set that is not listed is complete; a range scan set
 * that is not listed has not been built.
 */
type BackfillCursors = ReadonlyMap<number, string | null>;

function keyOf(set: EntrySet, properties: JsonObject): string | Buffer | undefined {
  return set.id > 0 ? entryKey(set, properties) : rangeKey(set, properties);
}

interface Batch {
  readonly set: EntrySet;
  /** Id of the last entity scanned; undefined once the scan is complete. */
  end: string | undefined;
  /**
   * Index entries collected by the scan, each encoded as key, NUL, id, NUL, local key. Keys
   * contain no NUL, because keys for range scans are hex-encoded.
   */
  readonly found: string[];
  /** Number of entries in `found` that have been inserted. The scan stops once insertion begins. */
  written: number;
  /** Entities modified since they were scanned, which must be indexed again. */
  readonly changed: Set<string>;
}

/**
 * Maintains the entries of all property indexes, on nodes and on relationships. A new index on many
 * entities is backfilled incrementally between writes, in id order. Entries of a dropped index are
 * deleted incrementally too. Every event is passed on to the full-text indexes.
 */
export class IndexEntries implements BackgroundWork {
  readonly fulltext: FulltextIndexes;
  readonly inserts: BatchedInsert;
  readonly #connection: Connection;
  readonly #sizes: BackfillSizes;
  readonly #prepared: Prepare;
  #sets: readonly EntrySet[] = [];
  /** The last value of `#sets` that was found to have no index on relationships. */
  #nodeOnlySets: readonly EntrySet[] | undefined;
  readonly #cursors = new Map<number, string | null>();
  #isSaved = true;
  /** Ids of dropped entry sets whose entries have yet to be deleted. */
  #droppedIds: number[] = [];
  #batch: Batch | undefined;
  readonly #entities = new IndexedEntities((sql) => this.#prepared(sql));
  readonly #hasEdgesOf: (type: string) => boolean;

  /** @param hasEdgesOf - whether a relationship has the type, including uncommitted ones */
  constructor(connection: Connection, hasEdgesOf: (type: string) => boolean, sizes = SIZES) {
    this.#hasEdgesOf = hasEdgesOf;
    this.#connection = connection;
    this.#prepared = statementCache(connection);
    this.#sizes = sizes;
    this.inserts = new BatchedInsert(connection, "index_entries", 4, "IGNORE");
    this.fulltext = new FulltextIndexes(connection, sizes.step);
  }

  get isPending(): boolean {
    if (this.#droppedIds.length > 0 || this.fulltext.isPending) return true;
    return this.#sets.some((set) => !this.isFilled(set));
  }

  /** Reloads the in-memory state from the database. */
  reload(indexes: readonly StoredIndex[]): void {
    this.#batch = undefined;
    this.#cursors.clear();
    this.fulltext.reload(indexes);
    const cursors = new IndexList(this.#connection).cursors();
    for (const { id } of indexes) {
      for (const set of [id, -id]) {
        const after = cursors === undefined ? "" : cursors.get(set);
        if (after !== undefined) this.#cursors.set(set, after);
      }
    }
    this.#sets = indexes.flatMap((index) =>
      this.#cursors.has(-index.id) ? [index, orderedSet(index)] : [index],
    );
    const known = new Set(this.#sets.map(({ id }) => id));
    this.#droppedIds = this.#ids().filter((id) => !known.has(id));
    this.#isSaved = cursors !== undefined;
  }

  /** Persists the backfill progress. Call before each commit. */
  save(): void {
    this.fulltext.save();
    if (this.#isSaved) return;
    this.#prepared("INSERT OR REPLACE INTO meta VALUES (?, ?)").run(
      KEY,
      encodeCursors(this.#cursors),
    );
    this.#isSaved = true;
  }

  /** Above all dropped ids too, so that a new index cannot inherit their undeleted entries. */
  newId(): number {
    const ids = [...this.#sets.map(({ id }) => id), ...this.#droppedIds];
    return Math.max(0, ...ids.map(Math.abs)) + 1;
  }

  isFilled({ id }: EntrySet): boolean {
    return (this.#cursors.get(id) ?? null) === null;
  }

  /** Whether any index lacks the ordered entries that range scans need. */
  get lacksOrderedSets(): boolean {
    return this.#sets.some(({ id }) => id > 0 && !this.#cursors.has(-id));
  }

  addOrderedSets(): void {
    for (const index of this.#sets) {
      if (index.id < 0 || this.#cursors.has(-index.id)) continue;
      const set = orderedSet(index);
      this.#sets = [...this.#sets, set];
      this.#beginBackfill(set, true);
    }
  }

  /** Whether two entities have the same key in the index. */
  hasDuplicates({ id }: StoredIndex): boolean {
    const sql = `SELECT 1 FROM index_entries WHERE index_id = ?
                 GROUP BY value_key HAVING count(*) > 1 LIMIT 1`;
    return this.#prepared(sql).get(id) !== undefined;
  }

  /** Whether every entity with the index's label or type has an entry in the index. */
  coversLabel(index: StoredIndex): boolean {
    const entries = this.#prepared("SELECT count(*) FROM index_entries WHERE index_id = ?");
    return entries.pluck().get(index.id) === this.#entities.count(index);
  }

  /** @param isGradual - backfill in the background through `step`, unless there is little to scan */
  add(index: StoredIndex, isGradual: boolean): void {
    this.#sets = [...this.#sets, index];
    this.#beginBackfill(index, isGradual);
    this.fulltext.add(index);
    // Register the index's range scan entries for backfill now. Otherwise the index would be
    // reported as ready before they exist.
    if (isGradual) this.addOrderedSets();
  }

  /** Transfers the entries of one index to the index that replaces it. */
  rename(before: StoredIndex, after: StoredIndex): void {
    this.#sets = this.#sets.map((set) => {
      if (Math.abs(set.id) !== before.id) return set;
      return set.id > 0 ? after : orderedSet(after);
    });
    this.#batch = undefined;
  }

  /** @param isGradual - delete the entries in the background through `step` */
  drop(index: StoredIndex, isGradual: boolean): void {
    this.fulltext.drop(index);
    const dropped = this.#sets.filter(({ id }) => Math.abs(id) === index.id);
    this.#sets = this.#sets.filter((set) => !dropped.includes(set));
    this.#batch = undefined;
    for (const { id } of dropped) {
      this.#cursors.delete(id);
      if (isGradual) this.#droppedIds.push(id);
      else this.#prepared("DELETE FROM index_entries WHERE index_id = ?").run(id);
    }
    this.#isSaved = false;
  }

  /** Finishes the backfill synchronously. */
  complete(set: EntrySet): void {
    if (this.#batch?.set.id !== set.id) this.#batch = undefined;
    while (!this.isFilled(set)) this.#backfillStep(set);
  }

  /** Rebuilds all entries from the nodes and relationships. */
  rebuild(): void {
    this.#connection.exec("DELETE FROM index_entries");
    this.#droppedIds = [];
    this.#batch = undefined;
    for (const set of this.#sets) {
      this.#setCursor(set.id, "");
      this.complete(set);
    }
    this.fulltext.rebuild();
    this.save();
  }

  step(): void {
    const set = this.#batch?.set ?? this.#sets.find((one) => !this.isFilled(one));
    if (set !== undefined) this.#backfillStep(set);
    else if (this.fulltext.isPending) this.fulltext.step();
    else this.#deleteDroppedEntries();
  }

  /** @param localKey - the entity's key in `nodes` or `edges` */
  change(
    localKey: number,
    id: string,
    before: EntityRecord | undefined,
    after: EntityRecord | undefined,
  ): void {
    const record = after ?? before;
    if (this.#sets.length === 0 || record === undefined) return;
    this.fulltext.change(localKey, before, after);
    const isEdge = "type" in record;
    if (isEdge && !this.#hasEdgeSets()) return;
    const old = before && new IndexedImage(before);
    const now = after && new IndexedImage(after);
    for (const set of this.#sets) {
      if (isOnRelationships(set) !== isEdge) continue;
      const key = old?.keyIn(set);
      const next = now?.keyIn(set);
      const filledTo = this.#cursors.get(set.id) ?? null;
      const isCovered = filledTo === null || compareUtf8(id, filledTo) <= 0;
      if (isCovered && isSameKey(key, next)) continue;
      // Remove the old entry even if the backfill has not reached this entity: a backfill step
      // before a restart may already have inserted it.
      this.#remove(set, id, key);
      if (isCovered) this.#insert(set, localKey, id, next);
      else if (this.#batch?.set.id === set.id) {
        const { end, changed } = this.#batch;
        if (end === undefined || compareUtf8(id, end) <= 0) changed.add(id);
      }
    }
  }

  #hasEdgeSets(): boolean {
    if (this.#nodeOnlySets !== this.#sets && !this.#sets.some(isOnRelationships))
      this.#nodeOnlySets = this.#sets;
    return this.#nodeOnlySets !== this.#sets;
  }

  #beginBackfill(set: EntrySet, isGradual: boolean): void {
    const isEmpty =
      orderedBy(set).length === 0 || (isOnRelationships(set) && !this.#hasEdgesOf(set.label));
    this.#setCursor(set.id, isEmpty ? null : "");
    if (isEmpty) return;
    if (!isGradual || this.#entities.isScanShorter(set, 2 * this.#sizes.step)) this.complete(set);
  }

  #backfillStep(set: EntrySet): void {
    const end = this.#cursors.get(set.id) as string;
    this.#batch ??= { set, end, found: [], written: 0, changed: new Set() };
    const batch = this.#batch;
    if (batch.end !== undefined && batch.written === 0 && batch.found.length < this.#sizes.batch) {
      this.#scan(batch, batch.end);
    } else if (batch.written < batch.found.length) this.#insertEntries(batch);
    else if (batch.changed.size > 0) this.#catchUp(batch);
    else {
      this.#setCursor(set.id, batch.end ?? null);
      this.#batch = undefined;
    }
  }

  #scan(batch: Batch, after: string): void {
    let [count, chars] = [0, 0];
    batch.end = undefined;
    for (const { key: localKey, id, properties } of this.#entities.scan(batch.set, after)) {
      const text = properties === null ? "" : propertiesText(properties);
      const key = properties === null ? undefined : keyOf(batch.set, JSON.parse(text));
      if (typeof key === "string") batch.found.push(`${key}\0${id}\0${localKey}`);
      else if (key !== undefined) batch.found.push(`${key.toString("hex")}\0${id}\0${localKey}`);
      count += 1;
      chars += text.length;
      if (count < this.#sizes.step && chars < STEP_CHARS) continue;
      batch.end = id;
      break;
    }
    if (batch.end === undefined || batch.found.length >= this.#sizes.batch) batch.found.sort();
  }

  #insertEntries(batch: Batch): void {
    const { found, written, changed, set } = batch;
    batch.written = Math.min(found.length, written + this.#sizes.step);
    for (const entry of found.slice(written, batch.written)) {
      const end = entry.indexOf("\0");
      const last = entry.lastIndexOf("\0");
      const id = entry.slice(end + 1, last);
      const localKey = Number(entry.slice(last + 1));
      const key = entry.slice(0, end);
      if (!changed.has(id))
        this.inserts.add(set.id, set.id > 0 ? key : Buffer.from(key, "hex"), id, localKey);
    }
  }

  #catchUp({ changed, set }: Batch): void {
    for (const id of [...changed].slice(0, this.#sizes.step)) {
      changed.delete(id);
      const entity = this.#entities.one(set, id);
      if (entity !== undefined) this.#insert(set, entity.key, id, keyOf(set, entity.properties));
    }
  }

  #deleteDroppedEntries(): void {
    const [id] = this.#droppedIds;
    const { changes } = this.#prepared(
      `DELETE FROM index_entries WHERE (index_id, value_key, node_id) IN (
         SELECT index_id, value_key, node_id FROM index_entries WHERE index_id = ? ${limitedBy("?")}
       )`,
    ).run(id, this.#sizes.step);
    if (changes < this.#sizes.step) this.#droppedIds.shift();
  }

  #insert(set: EntrySet, localKey: number, id: string, key: string | Buffer | undefined): void {
    if (key !== undefined) this.inserts.add(set.id, key, id, localKey);
  }

  #remove(set: EntrySet, id: string, key: string | Buffer | undefined): void {
    if (key === undefined) return;
    this.#prepared(
      "DELETE FROM index_entries WHERE index_id = ? AND value_key = ? AND node_id = ?",
    ).run(set.id, key, id);
  }

  #setCursor(id: number, after: string | null): void {
    if (after === null && id > 0) this.#cursors.delete(id);
    else this.#cursors.set(id, after);
    this.#isSaved = false;
  }

  /** The distinct entry set ids in the table, found with a skip scan. */
  #ids(): readonly number[] {
    const next = this.#prepared("SELECT min(index_id) FROM index_entries WHERE index_id > ?");
    const ids: number[] = [];
    for (let last: number | null = Number.MIN_SAFE_INTEGER; ;) {
      last = next.pluck().get(last) as number | null;
      if (last === null) return ids;
      ids.push(last);
    }
  }
}

/**
 * The background work that backfills new indexes and deletes dropped ones. From format level 2 on,
 * it also builds range scan entries for indexes that lack them.
 */
export function indexMaintenance(
  entries: IndexEntries,
  rules: { readonly level: number },
): BackgroundWork {
  const lacksOrders = () =>
    isFeatureEnabled("gradualIndexes", rules.level) && entries.lacksOrderedSets;
  return {
    get isPending() {
      return entries.isPending || lacksOrders();
    },
    step: () => (lacksOrders() ? entries.addOrderedSets() : entries.step()),
  };
}

function orderedSet({ id, label, property }: EntrySet): EntrySet {
  return { id: -id, label, property };
}

function isSameKey(one: string | Buffer | undefined, other: string | Buffer | undefined): boolean {
  return one === other || (Buffer.isBuffer(one) && Buffer.isBuffer(other) && one.equals(other));
}

/** A before or after image. Its properties are parsed only if an index covers the entity. */
class IndexedImage {
  readonly #text: string;
  /** The labels of a node, or the type of a relationship. */
  readonly #names: readonly string[];
  #properties: JsonObject | undefined;

  constructor(record: EntityRecord) {
    this.#text = record.properties;
    this.#names = "type" in record ? [record.type] : JSON.parse(record.labels);
  }

  keyIn(set: EntrySet): string | Buffer | undefined {
    if (!this.#names.includes(set.label)) return undefined;
    this.#properties ??= JSON.parse(this.#text) as JsonObject;
    return keyOf(set, this.#properties);
  }
}

/** `meta` key of the backfill progress: a checksum, then JSON. Absent if all are complete. */
const KEY = "index_fills";

function encodeCursors(cursors: BackfillCursors): string {
  const text = JSON.stringify([...cursors]);
  return `${crc32(text)} ${text}`;
}

/** @returns undefined if the record is corrupt; the progress of every index is then unknown */
function decodeCursors(stored: unknown): BackfillCursors | undefined {
  if (stored === undefined) return new Map();
  const [sum, text = ""] = String(stored).split(/ (.*)/s);
  return sum === String(crc32(text)) ? new Map(JSON.parse(text)) : undefined;
}

/** An entry set with its backfill progress, as visible to a reader. */
export interface ReadableEntries extends EntrySet {
  /** The last indexed id. Set only during the backfill, when the set cannot serve lookups. */
  readonly filledTo?: string;
}

/**
 * Returns the key that the index must currently hold for the entity; undefined if the index does
 * not cover the entity or the backfill has not reached it.
 */
export function expectedKey(
  entries: ReadableEntries,
  entity: {
    readonly id: string;
    /** The labels of a node, or the type of a relationship. */
    readonly labels: readonly string[];
    readonly properties: JsonObject;
    readonly isRelationship?: boolean;
  },
): string | Buffer | undefined {
  const isCovered =
    isOnRelationships(entries) === (entity.isRelationship === true) &&
    entity.labels.includes(entries.label) &&
    isBackfilled(entries, entity.id);
  return isCovered ? keyOf(entries, entity.properties) : undefined;
}

export function isBackfilled({ filledTo }: ReadableEntries, nodeId: string): boolean {
  return filledTo === undefined || compareUtf8(nodeId, filledTo) <= 0;
}

/** Lists the indexes visible to a connection. */
export class IndexList {
  readonly #indexes: Statement;
  readonly #cursors: Statement;

  constructor(connection: Connection) {
    const sql = "SELECT id, label, property FROM indexes ORDER BY label, property";
    this.#indexes = connection.prepare(sql);
    this.#cursors = connection.prepare("SELECT value FROM meta WHERE key = ?").pluck();
  }

  cursors(): BackfillCursors | undefined {
    return decodeCursors(this.#cursors.get(KEY));
  }

  /** The sets for equality lookups, then those for range scans, each by label and property. */
  all(): readonly ReadableEntries[] {
    const indexes = this.#indexes.all() as EntrySet[];
    if (indexes.length === 0) return [];
    const cursors = this.cursors();
    const readable = (set: EntrySet) => {
      const filledTo = cursors === undefined ? "" : (cursors.get(set.id) ?? null);
      return filledTo === null ? set : { ...set, filledTo };
    };
    const ordered = indexes.filter(({ id }) => cursors?.has(-id)).map(orderedSet);
    return [...indexes, ...ordered].map(readable);
  }
}
