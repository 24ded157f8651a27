import type { JsonObject, JsonValue } from "../../base/index.ts";
import type { Key, ScoredKeys, VectorColumn } from "../keyed-graph.ts";
import {
  fromStored,
  storedName,
  toVector,
  type Vector,
  type VectorMatrix,
  type VectorQuery,
  VectorUnpacker,
} from "../values/index.ts";
import type { CachedRecords, Entity } from "./cached-records.ts";
import type { PageTable, ReadCache } from "./read-cache.ts";
import { NO_VECTOR, UNKNOWN, VectorPage } from "./vector-page.ts";

/** The entities with a label or type in one snapshot of the store. */
export interface MemberSource {
  /** A key from `from` on, before which there is no member; undefined if there is none at all. */
  next(name: string, from: Key): Key | undefined;
  /** The members from `from` up to but not including `to`, in key order. */
  between(name: string, from: Key, to: Key): readonly Key[];
}

const NO_SCORES = new Float64Array(0);
/** Fewer records are read one at a time. */
const BULK_KEYS_MIN = 3;
const unpacker = new VectorUnpacker();

/** The vectors of the nodes or the relationships of one snapshot, read through the cache. */
export class CachedVectors {
  readonly cache: ReadCache;
  readonly table: PageTable<VectorPage>;
  readonly records: CachedRecords<Entity>;
  readonly members: MemberSource;

  constructor(
    cache: ReadCache,
    table: PageTable<VectorPage>,
    records: CachedRecords<Entity>,
    members: MemberSource,
  ) {
    this.cache = cache;
    this.table = table;
    this.records = records;
    this.members = members;
  }

  column(property: string): VectorColumn {
    return new Column(this, storedName(property));
  }

  /** Removes the vectors of changed entities from the cache. */
  refresh(keys: ArrayLike<Key>): void {
    if (this.table.pages.length === 0) return;
    for (let at = 0; at < keys.length; at += 1) this.#invalidate(keys[at] as Key);
  }

  #invalidate(key: Key): void {
    const { scale, mask, sequence } = this.records.view;
    const number = (key * scale) | 0;
    const page = this.table.pages[number];
    if (page === undefined) return;
    const { usedAt } = page;
    page.invalidate(key & mask, sequence);
    this.keep(number, page);
    // A write must not protect the page from eviction.
    page.usedAt = usedAt;
  }

  /** The cached page, or a new one; undefined if the cache cannot take one from this snapshot. */
  pageToFill(number: number): VectorPage | undefined {
    const { view } = this.records;
    const known = this.table.pages[number];
    if (known !== undefined || !view.isCurrent(number)) return known;
    return new VectorPage(view.mask + 1, view.validFrom(number));
  }

  /** Accounts for a changed page. It leaves the cache if it does not fit, or is mostly unused. */
  keep(number: number, page: VectorPage): void {
    const { bytes, unused } = page.measure();
    if (unused > bytes / 2) this.cache.drop(page);
    else this.cache.put(this.table, number, page, bytes - page.bytes);
  }
}

class Column implements VectorColumn {
  readonly #owner: CachedVectors;
  readonly #view: CachedRecords<Entity>["view"];
  readonly #property: string;
  readonly #score = new Float64Array(1);

  constructor(owner: CachedVectors, property: string) {
    this.#owner = owner;
    this.#view = owner.records.view;
    this.#property = property;
  }

  dimensions(key: Key): number {
    const cached = this.#cellsOf(key)?.dimensions[key & this.#view.mask] ?? UNKNOWN;
    if (cached !== UNKNOWN) return cached === NO_VECTOR ? 0 : cached;
    return this.#load([key])[0]?.dimensions ?? 0;
  }

  score(key: Key, query: VectorQuery): number {
    const offset = key & this.#view.mask;
    const cells = this.#cellsOf(key);
    const dimensions = cells?.dimensions[offset] ?? UNKNOWN;
    if (cells === undefined || dimensions === UNKNOWN) return scoreOf(this.#load([key])[0], query);
    if (dimensions !== query.dimensions) return Number.NaN;
    const row = cells.rows[offset] as number;
    query.scoreRows(cells.matrices.get(dimensions) as VectorMatrix, row, row + 1, this.#score, 0);
    return this.#score[0] as number;
  }

  scan(name: string, from: Key, query: VectorQuery): ScoredKeys {
    const { scale, mask, sequence } = this.#view;
    const number = (from * scale) | 0;
    const next = from + mask + 1;
    const page = this.#owner.table.pages[number];
    let keys = page !== undefined && page.changedAt <= sequence && page.members.get(name);
    if (!keys) {
      const first = this.#owner.members.next(name, from);
      if (first === undefined || first >= next)
        return { keys: [], scores: NO_SCORES, next: first && first - (first & mask) };
      keys = this.#loadMembers(name, number);
    } else (page as VectorPage).usedAt = this.#owner.cache.clock;
    return { keys, scores: this.#scoreAll(keys, number, query), next };
  }

  #loadMembers(name: string, number: number): readonly Key[] {
    const size = this.#view.mask + 1;
    const keys = this.#owner.members.between(name, number * size, (number + 1) * size);
    const page = this.#owner.pageToFill(number);
    if (page !== undefined && page.changedAt <= this.#view.sequence) {
      page.members.set(name, keys);
      this.#owner.keep(number, page);
    }
    return keys;
  }

  /** Scores the cached vectors in runs of consecutive rows, and loads the others. */
  #scoreAll(keys: readonly Key[], number: number, query: VectorQuery): Float64Array {
    const { mask, sequence } = this.#view;
    const scores = new Float64Array(keys.length).fill(Number.NaN);
    const page = this.#owner.table.pages[number];
    const cells = page?.columns.get(this.#property);
    const dimensionsAt = (at: number): number => {
      const offset = (keys[at] as Key) & mask;
      return cells && page?.isValidAt(offset, sequence)
        ? (cells.dimensions[offset] as number)
        : UNKNOWN;
    };
    const rowAt = (at: number): number => cells?.rows[(keys[at] as Key) & mask] as number;
    const missing: number[] = [];
    for (let at = 0, end = 1; at < keys.length; at = end, end += 1) {
      const dimensions = dimensionsAt(at);
      if (dimensions === UNKNOWN) missing.push(at);
      if (dimensions !== query.dimensions) continue;
      const row = rowAt(at);
      while (end < keys.length && dimensionsAt(end) === dimensions && rowAt(end) === row + end - at)
        end += 1;
      const matrix = cells?.matrices.get(dimensions) as VectorMatrix;
      query.scoreRows(matrix, row, row + end - at, scores, at);
    }
    if (missing.length === 0) return scores;
    const loaded = this.#load(missing.map((at) => keys[at] as Key));
    const squaredNorms = new Float64Array(1);
    for (const [index, at] of missing.entries()) {
      const vector = loaded[index];
      if (vector?.dimensions !== query.dimensions) continue;
      squaredNorms[0] = vector.squaredNorm;
      query.scoreRows({ elements: vector.elements, squaredNorms }, 0, 1, scores, at);
    }
    return scores;
  }

  /** The cells of a key's page, if they are valid for the key in this snapshot. */
  #cellsOf(key: Key) {
    const { scale, mask, sequence } = this.#view;
    const page = this.#owner.table.pages[(key * scale) | 0];
    if (page === undefined || !page.isValidAt(key & mask, sequence)) return undefined;
    page.usedAt = this.#owner.cache.clock;
    return page.columns.get(this.#property);
  }

  /**
   * Reads vectors of one page from the store, and caches those that later snapshots share.
   * @returns vectors that the next call overwrites
   */
  #load(keys: readonly Key[]): readonly (Vector | undefined)[] {
    const { scale, mask, sequence } = this.#view;
    const vectors = this.#read(keys);
    const number = ((keys[0] as Key) * scale) | 0;
    const page = this.#owner.pageToFill(number);
    if (page === undefined) return vectors;
    const cells = keys.map((key, at) => [key & mask, vectors[at]] as const);
    page.column(this.#property).fill(cells.filter(([offset]) => page.isValidAt(offset, sequence)));
    this.#owner.keep(number, page);
    return vectors;
  }

  #read(keys: readonly Key[]): readonly (Vector | undefined)[] {
    const { records } = this.#owner;
    const unpacked = new Map<Key, Vector | undefined>();
    unpacker.reset();
    if (keys.length >= BULK_KEYS_MIN)
      records.visitFloats(keys, this.#property, (key, { floats, width }) =>
        unpacked.set(key, unpacker.unpack(floats, width)),
      );
    return keys.map((key) => unpacked.get(key) ?? vectorOf(records.record(key), this.#property));
  }
}

const scoreOf = (vector: Vector | undefined, query: VectorQuery): number =>
  vector === undefined ? Number.NaN : query.score(vector);

function vectorOf(entity: Entity | undefined, name: string): Vector | undefined {
  if (entity === undefined) return undefined;
  const run = entity.packed?.floatRun(name);
  if (run !== undefined) return unpacker.unpack(run.floats, run.width);
  return toVector(fromStored(propertyOf(entity, name) ?? null));
}

function propertyOf(entity: Entity, name: string): JsonValue | undefined {
  if (entity.packed !== undefined) return entity.packed.get(name);
  const properties = JSON.parse(entity.properties) as JsonObject;
  return Object.hasOwn(properties, name) ? properties[name] : undefined;
}
