import { type ByteBudget, byteBudget } from "../../base/index.js";
import type { HashedIdPage } from "./hashed-id-page.js";
import { LargeRecords } from "./large-records.js";
import type { LinkPage } from "./link-page.js";
import type { Page } from "./page.js";
import { PropertyReader } from "./property-reader.js";
import { FIRST_PROPERTY, type RecordPage } from "./record-page.js";
import type { SeekPage } from "./seek-page.js";
import type { VectorPage } from "./vector-page.js";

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
  pageLinksMax: 4_096,
  patchesMax: 1_024,
};

/**
 * A page that one of this many recent snapshots has read is not evicted. A graph that exceeds the
 * budget thus keeps a stable part cached, where LRU would evict every page before its next scan.
 */
const RECENT_SNAPSHOTS = 16;
/** Pages examined for each eviction. */
const CANDIDATES = 32;

/** The cached pages of one structure, by page number. */
export class PageTable<P extends Page> {
  readonly pages: (P | undefined)[] = [];
  /** Reads that a page would have served. */
  readonly misses: number[] = [];
  /** The last commit that changed each page, whether it is cached or not. */
  readonly changedAt: number[] = [];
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

  /** Caches a page, or accounts for its growth. @returns false if it is not cached afterwards */
  put<P extends Page>(table: PageTable<P>, number: number, page: P, addedBytes: number): boolean {
    page.usedAt = this.clock;
    if (addedBytes < 0) this.#budget.release(-addedBytes);
    else if (!this.#reserve(addedBytes)) {
      this.drop(page);
      return false;
    }
    page.bytes += addedBytes;
    table.pages[number] = page;
    if (!this.#slots.has(page)) this.#slots.set(page, { table, number });
    return true;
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

  #reserve(bytes: number): boolean {
    this.isFull = !this.#budget.reserve(bytes);
    if (!this.isFull) return true;
    let examined = 0;
    for (const [page, slot] of this.#slots) {
      if (++examined > CANDIDATES) break;
      if (page.usedAt < this.clock - RECENT_SNAPSHOTS) {
        this.drop(page);
        if (this.#budget.reserve(bytes)) return true;
      } else {
        this.#slots.delete(page);
        this.#slots.set(page, slot);
      }
    }
    return false;
  }
}
