import type { JsonObject, JsonValue } from "../../base/index.ts";
import {
  COLUMN_VALUE_BYTES_MAX,
  type ColumnReader,
  type EntityTable,
  type Key,
  type KeyPage,
} from "../keyed-graph.ts";
import { estimateBytes, fromStored, storedName, type Value } from "../values/index.ts";
import { ColumnDirectory } from "./column-directory.ts";
import { LARGE_RECORD_BYTES } from "./large-records.ts";
import { PageView } from "./page-view.ts";
import type { PropertyReader } from "./property-reader.ts";
import type { ReadCache, RecordTable } from "./read-cache.ts";
import {
  type Cell,
  Column,
  FIRST_PROPERTY,
  ID,
  LABELS,
  type Members,
  RecordPage,
  SOURCE,
  TARGET,
} from "./record-page.ts";

/** What the columns are made from. A relationship's labels are its type. */
export interface Entity {
  readonly id: string;
  readonly labels?: readonly string[];
  readonly properties: string;
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  readonly source?: Key | undefined;
  readonly target?: Key | undefined;
  /** If present, it reads a property by its stored name much faster than parsing `properties`. */
  readonly packed?: {
    readonly bytes: number;
    get(name: string): JsonValue | undefined;
    floatRun(name: string): FloatRun | undefined;
  };
}

/** The fields that the columns before `FIRST_PROPERTY` hold. */
const FIELDS = ["labels", "id", "from", "to", "source", "target"] as const;

/** A list as little-endian floats of `width` bytes each. */
export interface FloatRun {
  readonly floats: Uint8Array;
  readonly width: 4 | 8;
}

export type FloatVisitor = (key: Key, run: FloatRun) => void;
export type Visitor = (key: Key, entity: Entity | undefined) => void;

/** The verified records of one snapshot in the store. */
export interface RecordSource<E> {
  find(id: string): Key | undefined;
  /** @throws ReplicationError `STORAGE_FAILED` for a corrupt record */
  record(key: Key): E | undefined;
  /**
   * Visits the records of a range of keys; with undefined for one that is corrupt or large.
   * @param withEnds - the visitor needs `source` and `target`
   * @returns false if the range cannot be read, perhaps after some visits
   */
  visit(from: Key, to: Key, visitor: Visitor, withEnds?: boolean): boolean;
  /** Visits a property where it is stored as binary floats. It may skip any record, and skips corrupt ones. */
  visitFloats(keys: readonly Key[], name: string, visitor: FloatVisitor): void;
}

/** A record that was read from the store, with its properties parsed on first use. */
class Loaded<E extends Entity> {
  readonly key: Key;
  readonly entity: E | undefined;
  #properties: JsonObject | undefined;

  constructor(key: Key, entity: E | undefined) {
    this.key = key;
    this.entity = entity;
  }

  value(column: number, readers: readonly PropertyReader[]): Value {
    const { entity } = this;
    if (entity === undefined) return null;
    if (column < FIRST_PROPERTY) return entity[FIELDS[column] as (typeof FIELDS)[number]] ?? null;
    const reader = readers[column] as PropertyReader;
    if (entity.packed !== undefined) return fromStored(entity.packed.get(reader.name) ?? null);
    const simple = this.#properties === undefined ? reader.read(entity.properties) : undefined;
    if (simple !== undefined) return fromStored(simple);
    this.#properties ??= JSON.parse(entity.properties) as JsonObject;
    const { name } = reader;
    return Object.hasOwn(this.#properties, name)
      ? fromStored(this.#properties[name] as JsonValue)
      : null;
  }
}

/** Records that a snapshot remembers, so that several properties of one cost one read. */
const RECENT = 64;
const PAGE_BYTES = 512;

/** The nodes or the relationships of one snapshot, read through the cache. */
export class CachedRecords<E extends Entity> implements EntityTable<E> {
  readonly view: PageView<RecordPage>;
  readonly labelColumn: ColumnReader = new Reader(this, LABELS);
  readonly #cache: ReadCache;
  readonly #table: RecordTable;
  readonly #source: RecordSource<E>;
  readonly #hasLabels: boolean;
  /** The columns that the snapshot's statements use. */
  #wanted: number[] = [];
  #recent: (Loaded<E> | undefined)[] | undefined;
  #directories: (ColumnDirectory | undefined)[] = [];
  #keysWithoutDirectory = 0;
  #loads = 0;

  constructor(cache: ReadCache, table: RecordTable, source: RecordSource<E>) {
    this.view = new PageView(cache, table);
    this.#cache = cache;
    this.#table = table;
    this.#source = source;
    this.#hasLabels = table === cache.nodes;
  }

  find(id: string): Key | undefined {
    return this.#source.find(id);
  }

  record(key: Key): E | undefined {
    return this.#load(key).entity;
  }

  visitFloats(keys: readonly Key[], name: string, visitor: FloatVisitor): void {
    this.#source.visitFloats(keys, name, visitor);
  }

  id(key: Key): string {
    return this.get(ID, key) as string;
  }

  column(property: string): ColumnReader {
    const column = this.#table.columnOf(storedName(property));
    this.#want(column);
    return new Reader(this, column);
  }

  get(column: number, key: Key): Value {
    const { view } = this;
    const page = view.pages[(key * view.scale) | 0];
    const cells = page?.columns[column];
    if (page !== undefined && cells !== undefined && page.changedAt <= view.sequence) {
      const cell = cells.get(key & view.mask);
      page.usedAt = this.#cache.clock;
      cells.usedAt = page.usedAt;
      if (cell !== undefined) return cell;
    }
    return this.#getSlowly(column, key);
  }

  /** @param keys - of entities that exist */
  getAll(column: number, keys: readonly (Key | null)[], count: number, into: Value[]): boolean {
    const { pages, scale, mask, sequence } = this.view;
    const { clock } = this.#cache;
    let number = -1;
    let cells: Column | undefined;
    const directory = this.#directoryOf(column, count);
    for (let at = 0; at < count; at += 1) {
      const key = keys[at] as Key | null;
      if (key === null) {
        into[at] = null;
        continue;
      }
      if (((key * scale) | 0) !== number) {
        number = (key * scale) | 0;
        const page = pages[number];
        cells = page !== undefined && page.changedAt <= sequence ? page.columns[column] : undefined;
        if (cells !== undefined) directory?.add(number, cells);
        cells ??= this.view.buffered(number)?.columns[column];
        if (page !== undefined) page.usedAt = clock;
        if (cells !== undefined) cells.usedAt = clock;
        const next = directory?.read(keys, at, count, into) ?? at;
        if (next > at) {
          at = next - 1;
          continue;
        }
      }
      let cell: Cell = cells?.shared ?? cells?.get(key & mask);
      if (cell === undefined) {
        cell = this.#getSlowly(column, key);
        if (estimateBytes(cell) > COLUMN_VALUE_BYTES_MAX) return false;
        number = -1;
      }
      into[at] = cell;
    }
    return true;
  }

  /** A directory costs a step for each page, so a snapshot gets one after reading as many keys. */
  #directoryOf(column: number, count: number): ColumnDirectory | undefined {
    const { pages, mask } = this.view;
    const { clock } = this.#cache;
    if (this.#directories[column]?.clock !== clock) {
      this.#keysWithoutDirectory += count;
      if (this.#keysWithoutDirectory < Math.max(mask, pages.length)) return undefined;
      this.#keysWithoutDirectory = 0;
      this.#directories[column] = new ColumnDirectory(clock, mask + 1, pages.length);
    }
    return this.#directories[column];
  }

  loads(): number {
    return this.#loads;
  }

  /** The entities with a label or type in the rest of a page; undefined if the cache does not know. */
  scan(label: string | undefined, after: Key, members?: Members): KeyPage<Key> | undefined {
    const { pages, scale, mask, sequence } = this.view;
    const number = ((after + 1) * scale) | 0;
    const page = pages[number] ?? this.view.buffered(number);
    if (page?.columns[LABELS] === undefined || page.changedAt > sequence) return undefined;
    page.usedAt = this.#cache.clock;
    const all = page.keysWith(label, number * page.size, members);
    if (all === null) return undefined;
    const keys = (all[0] ?? Infinity) > after ? all : all.filter((key) => key > after);
    return { keys, after: number * page.size + mask };
  }

  /** Caches some columns of the page of a key, because all of it is about to be read. */
  prefetch(columns: readonly number[], key: Key): void {
    const { view } = this;
    const number = (key * view.scale) | 0;
    for (const column of columns) this.#want(column);
    if (columns.every((column) => this.#columnOf(number, column) !== undefined)) return;
    if (view.isCurrent(number) && view.miss(number, view.mask + 1)) this.#build(number);
  }

  /** Brings the cache's copy of a changed record up to this snapshot. */
  refresh(key: Key): void {
    const { pages, scale, mask, sequence } = this.view;
    const number = (key * scale) | 0;
    this.#table.changedAt[number] = sequence;
    const page = pages[number];
    if (page === undefined) return;
    let cellOf: (column: number) => Cell = () => null;
    const withEnds = (page.columns[SOURCE] ?? page.columns[TARGET]) !== undefined;
    const visitor: Visitor = (_, entity) => {
      const loaded = entity && new Loaded(key, entity);
      cellOf = (column) => this.#cell(loaded, column);
    };
    // Replaced values stay accounted for, so a page is rebuilt once in a while.
    if (page.patches >= page.size || !this.#source.visit(key, key + 1, visitor, withEnds))
      this.#cache.drop(page);
    else this.#cache.put(this.#table, number, page, page.patch(key & mask, sequence, cellOf));
  }

  close(): void {
    this.view.close();
    this.#wanted = [];
    this.#directories = [];
    this.#keysWithoutDirectory = 0;
    // `largeRecords` may still refer to the array.
    this.#recent?.fill(undefined);
    this.#recent = undefined;
  }

  #getSlowly(column: number, key: Key): Value {
    const { view } = this;
    const [number, offset] = [(key * view.scale) | 0, key & view.mask];
    this.#want(column);
    const cached = view.pages[number];
    const isCached = cached?.columns[column] !== undefined;
    const page =
      isCached && cached.isValidAt(offset, view.sequence) ? cached : view.buffered(number);
    let cells = page?.columns[column];
    const isRecent = this.#recent?.[key % RECENT]?.key === key;
    if (cells === undefined && !isRecent && view.miss(number)) {
      this.#build(number);
      cells = this.#columnOf(number, column);
    }
    const cell = cells?.get(offset);
    if (cell !== undefined) return cell;
    const loaded = this.#load(key);
    const value = loaded.value(column, this.#table.properties);
    if (cells !== undefined) {
      this.#fill(key, column, value);
      this.#fill(key, LABELS, loaded.value(LABELS, this.#table.properties));
    }
    return value;
  }

  /**
   * Caches a small value of a large record. Reading such records when their page is built would make
   * a point query wait for hundreds of them.
   */
  #fill(key: Key, column: number, value: Value): void {
    const { pages, scale, mask, sequence } = this.view;
    const number = (key * scale) | 0;
    const offset = key & mask;
    const page = pages[number];
    const cells = page?.columns[column];
    if (cells === undefined || cells.get(offset) !== undefined) return;
    if (page?.isValidAt(offset, sequence) && estimateBytes(value) <= COLUMN_VALUE_BYTES_MAX)
      this.#cache.put(this.#table, number, page, page.fill(offset, column, value));
  }

  #load(key: Key): Loaded<E> {
    this.#recent ??= new Array(RECENT);
    let loaded = this.#recent[key % RECENT];
    if (loaded?.key !== key) {
      this.#loads += 1;
      loaded = new Loaded(key, this.#source.record(key));
      this.#recent[key % RECENT] = loaded;
      const bytes = loaded.entity?.packed?.bytes ?? loaded.entity?.properties.length ?? 0;
      if (bytes > LARGE_RECORD_BYTES)
        this.#cache.largeRecords.add({ slots: this.#recent, key, bytes });
    }
    return loaded;
  }

  #want(column: number): void {
    if (!this.#wanted.includes(column)) this.#wanted.push(column);
  }

  /** A column that is valid in this snapshot for all keys of its page. */
  #columnOf(number: number, column: number): Column | undefined {
    const { view } = this;
    const cached = view.isCurrent(number) ? view.pages[number]?.columns[column] : undefined;
    return cached ?? view.buffered(number)?.columns[column];
  }

  /** Reads the wanted columns that a page lacks. */
  #build(number: number): void {
    const { view } = this;
    const size = view.mask + 1;
    if (this.#hasLabels) this.#want(LABELS);
    const missing = this.#wanted.filter((one) => this.#columnOf(number, one) === undefined);
    const columns = missing.map(() => new Column());
    const visitor: Visitor = (key, entity) => {
      const loaded = entity && new Loaded(key, entity);
      for (let at = 0; at < missing.length; at += 1) {
        const one = missing[at] as number;
        const cell = this.#cell(loaded, one);
        (columns[at] as Column).set(key & view.mask, cell, size, one === LABELS);
      }
    };
    const withEnds = missing.includes(SOURCE) || missing.includes(TARGET);
    if (this.#source.visit(number * size, (number + 1) * size, visitor, withEnds))
      for (const [at, one] of missing.entries()) this.#keep(number, one, columns[at] as Column);
    else view.giveUp(number);
  }

  /** Adds a column to the cached page if it fits, and otherwise to the snapshot's own. */
  #keep(number: number, column: number, cells: Column): void {
    const { view } = this;
    const size = view.mask + 1;
    // The column of labels or types also pays for the key lists of scans.
    const bytesIn = ({ bytes }: RecordPage): number =>
      cells.bytes + (bytes === 0 ? PAGE_BYTES : 0) + (column === LABELS ? 8 * size : 0);
    let page = view.pages[number] ?? new RecordPage(size, view.validFrom(number));
    if (!view.admit(number, page, bytesIn(page), column)) {
      page = view.buffered(number) ?? new RecordPage(size, view.sequence);
      view.buffer(number, page, bytesIn(page));
    }
    cells.usedAt = this.#cache.clock;
    page.columns[column] = cells;
  }

  /** A value that cannot be decoded must fail only the statements that read it. */
  #cell(loaded: Loaded<Entity> | undefined, column: number): Cell {
    try {
      return loaded?.value(column, this.#table.properties);
    } catch {
      return undefined;
    }
  }
}

class Reader<E extends Entity> implements ColumnReader {
  readonly records: CachedRecords<E>;
  readonly column: number;

  constructor(records: CachedRecords<E>, column: number) {
    this.records = records;
    this.column = column;
  }

  get(key: Key): Value {
    return this.records.get(this.column, key);
  }

  getAll(keys: readonly (Key | null)[], count: number, into: Value[]): boolean {
    return this.records.getAll(this.column, keys, count, into);
  }
}
