import { type ByteBudget, byteBudget } from "../../base/index.ts";
import type { HashedIdPage } from "./hashed-id-page.ts";
import { LargeRecords } from "./large-records.ts";
import type { LinkPage } from "./link-page.ts";
import type { Page } from "./page.ts";
import { PropertyReader } from "./property-reader.ts";
import { type Column, FIRST_PROPERTY, RecordPage } from "./record-page.ts";
import type { SeekPage } from "./seek-page.ts";
import type { VectorPage } from "./vector-page.ts";

export interface CacheTuning {
  /** Keys per page; a power of two. */
  readonly pageSize: number;
  /** Reads from the store after which a page is built, while the cache has space. */
  readonly missesToCache: number;
  /** The same where the page may serve only one statement: the reads that cost as much as it. */
  readonly missesToBuffer: number;
  /** Pages that could not be cached, kept for the running statements of one thread. */
  readonly bufferBytes: number;
  /** Pages of one table that a snapshot builds at most. */
  readonly buildsMax: number;
  /** Paces the builds of all tables to one in this many snapshots, on average. Default: no pacing. */
  readonly snapshotsPerBuild?: number;
  /** Building a page cannot be interrupted, so nodes with more relationships are not cached. */
  readonly pageLinksMax: number;
  /** If more keys have changed since the last snapshot, the cache is emptied instead of patched. */
  readonly patchesMax: number;
}

const TUNING: CacheTuning = {
  pageSize: 512,
  missesToCache: 16,
  missesToBuffer: 192,
  bufferBytes: 16 * 1024 * 1024,
  buildsMax: Infinity,
  pageLinksMax: 500_000,
  patchesMax: Infinity,
};

/** For a thread that serves clients: opening a snapshot and reading it take a few milliseconds at most. */
export const LOW_LATENCY_TUNING: CacheTuning = {
  pageSize: 128,
  missesToCache: 4,
  missesToBuffer: 64,
  bufferBytes: 0,
  buildsMax: 1,
  snapshotsPerBuild: 16,
  pageLinksMax: 4_096,
  patchesMax: 1_024,
};

/** Builds that need not wait for `snapshotsPerBuild`, so that a small graph is cached at once. */
const BURST_BUILDS = 8;
/** Data that is needed for the first time evicts nothing that this many recent snapshots have read. */
const RECENT_SNAPSHOTS = 16;
/** A column with more bytes per key holds strings or lists, and saves few reads for its size. */
const WIDE_BYTES_PER_KEY = 32;

/** The cached pages of one structure, by page number. */
export class PageTable<P extends Page> {
  readonly pages: (P | undefined)[] = [];
  /** Reads that a page would have served. */
  readonly misses: number[] = [];
  /** The last commit that changed each page, whether it is cached or not. */
  readonly changedAt: number[] = [];
  /** The cache's clock at the last build of each page, by column, whether it is cached or not. */
  readonly builtAt: number[][] = [];
}

export class RecordTable extends PageTable<RecordPage> {
  /** The stored property of each column. The first ones are not properties. */
  readonly properties: PropertyReader[] = new Array(FIRST_PROPERTY).fill(new PropertyReader(""));
  readonly #numbers = new Map<string, number>();

  columnOf(property: string): number {
    let column = this.#numbers.get(property);
    if (column === undefined) {
      column = this.properties.push(new PropertyReader(property)) - 1;
      this.#numbers.set(property, column);
    }
    return column;
  }
}

interface Slot {
  readonly table: PageTable<Page>;
  readonly number: number;
}

/**
 * The read cache of one thread: property columns and adjacency, in pages of consecutive keys.
 *
 * It holds the state after the commit `sequence`. A newer snapshot patches it when it is opened, and
 * stamps each changed key with the commit. An older snapshot reads those keys from the store, and
 * all others from the cache.
 */
export class ReadCache {
  readonly nodes = new RecordTable();
  readonly edges = new RecordTable();
  readonly largeRecords = new LargeRecords();
  readonly outgoing = new PageTable<LinkPage>();
  readonly incoming = new PageTable<LinkPage>();
  readonly nodeSeeks = new PageTable<SeekPage>();
  readonly edgeSeeks = new PageTable<SeekPage>();
  readonly hashedIds = {
    node: new PageTable<HashedIdPage>(),
    edge: new PageTable<HashedIdPage>(),
  };
  /** They share the `changedAt` of `nodes` and `edges`. */
  readonly vectors = { node: new PageTable<VectorPage>(), edge: new PageTable<VectorPage>() };
  readonly tuning: CacheTuning;
  readonly buffer: ByteBudget;
  sequence = 0;
  generation = 0;
  /** Counts opened snapshots. */
  clock = 0;
  openSnapshots = 0;
  /** Whether the last reservation needed an eviction or failed. */
  isFull: boolean;
  readonly #budget: ByteBudget;
  /** In the order in which eviction examines them. */
  readonly #slots = new Map<Page, Slot>();
  /** The changes up to this commit are unknown. */
  #floor = 0;
  /** The value of `clock` up to which snapshots have been spent on builds. */
  #spentUntil = -Infinity;

  constructor(budget: ByteBudget = byteBudget(0), tuning: Partial<CacheTuning> = {}) {
    this.#budget = budget;
    this.tuning = { ...TUNING, ...tuning };
    this.buffer = byteBudget(this.tuning.bufferBytes);
    this.isFull = !this.isEnabled;
  }

  get isEnabled(): boolean {
    return this.#budget.bytesMax > 0;
  }

  get isEmpty(): boolean {
    return this.#slots.size === 0;
  }

  /** Whether this thread's pages take less than a share of the budget, and the last one fitted. */
  isBelow(share: number): boolean {
    let bytes = 0;
    for (const page of this.#slots.keys()) bytes += page.bytes;
    return !this.isFull && bytes < share * this.#budget.bytesMax;
  }

  /** The commit since which a page has not changed. Only snapshots from then on may build it. */
  validFrom(table: PageTable<Page>, number: number): number {
    return Math.max(this.#floor, table.changedAt[number] ?? 0);
  }

  /**
   * Counts a build if the pace allows one now. A page costs as much as several point queries, so
   * without pacing they would be slower with a cold cache than with none.
   */
  takeBuild(): boolean {
    const { snapshotsPerBuild = 0 } = this.tuning;
    const from = Math.max(this.#spentUntil, this.clock - BURST_BUILDS * snapshotsPerBuild);
    if (from + snapshotsPerBuild > this.clock) return false;
    this.#spentUntil = from + snapshotsPerBuild;
    return true;
  }

  /** Caches a page, or accounts for its growth. @returns false if it is not cached afterwards */
  put<P extends Page>(table: PageTable<P>, number: number, page: P, addedBytes: number): boolean {
    if (this.#grow(table, number, page, addedBytes, this.clock - RECENT_SNAPSHOTS)) return true;
    this.drop(page);
    return false;
  }

  /**
   * RC-4: caches a page, or one column of it, that has just been built. It evicts only what has not
   * been read since its previous build, and so is needed less often. Statements in rotation thus keep
   * a stable part cached, where LRU would evict every page just before its next use.
   * @returns false if it does not fit; the page's other columns then stay cached
   */
  admit<P extends Page>(
    table: PageTable<P>,
    number: number,
    page: P,
    bytes: number,
    column = 0,
  ): boolean {
    table.builtAt[column] ??= [];
    const builtAt = table.builtAt[column];
    const previous = builtAt[number] ?? this.clock - RECENT_SNAPSHOTS;
    builtAt[number] = this.clock;
    return this.#grow(table, number, page, bytes, previous);
  }

  drop(page: Page): void {
    const slot = this.#slots.get(page);
    if (slot === undefined) return;
    this.#slots.delete(page);
    slot.table.pages[slot.number] = undefined;
    this.#budget.release(page.bytes);
  }

  /** Empties the cache, which from now on follows the commits after `sequence`. */
  clear(sequence: number): void {
    for (const page of this.#slots.keys()) this.drop(page);
    for (const table of this.#tables) table.changedAt.length = 0;
    this.sequence = sequence;
    this.#floor = sequence;
    this.isFull = !this.isEnabled;
  }

  /** Keeps only the pages that a load of relationships reads: those of nodes and their seeks. */
  clearEdges(): void {
    for (const [page, { table }] of this.#slots)
      if (table !== this.nodes && table !== this.nodeSeeks) this.drop(page);
    this.#floor = this.sequence;
    this.isFull = !this.isEnabled;
  }

  /** Call when the store's file is replaced. */
  startGeneration(): void {
    this.clear(0);
    for (const table of this.#tables) table.misses.length = 0;
    this.generation += 1;
  }

  get #tables(): readonly PageTable<Page>[] {
    return [this.nodes, this.edges, this.outgoing, this.incoming, this.nodeSeeks, this.edgeSeeks];
  }

  #grow(
    table: PageTable<Page>,
    number: number,
    page: Page,
    bytes: number,
    usedBefore: number,
  ): boolean {
    page.usedAt = this.clock;
    if (bytes < 0) this.#budget.release(-bytes);
    else {
      this.isFull = !this.#budget.reserve(bytes);
      const isAdjacency = table === this.outgoing || table === this.incoming;
      if (this.isFull && !this.#evictFor(bytes, usedBefore, isAdjacency)) return false;
    }
    page.bytes += bytes;
    table.pages[number] = page;
    if (!this.#slots.has(page)) this.#slots.set(page, { table, number });
    return true;
  }

  /**
   * Evicts what was last read before `usedBefore` until `bytes` are reserved. Adjacency is read in
   * random order, where a miss costs most, so it also evicts the wide columns of other statements.
   */
  #evictFor(bytes: number, usedBefore: number, isAdjacency: boolean): boolean {
    const { pageSize } = this.tuning;
    const isVictim = (column: Column): boolean =>
      column.usedAt <
      (isAdjacency && column.bytes > WIDE_BYTES_PER_KEY * pageSize ? this.clock : usedBefore);
    // Examining a page costs much less than reading a key, so the search costs less than the build.
    let candidates = Math.min(this.#slots.size, pageSize);
    for (const [page, slot] of this.#slots) {
      if (--candidates < 0) break;
      if (page.usedAt < usedBefore) this.drop(page);
      else {
        this.#slots.delete(page);
        this.#slots.set(page, slot);
        const freed = page instanceof RecordPage ? page.evictColumns(isVictim) : 0;
        if (freed === 0) continue;
        page.bytes -= freed;
        this.#budget.release(freed);
      }
      if (this.#budget.reserve(bytes)) return true;
    }
    return false;
  }
}
