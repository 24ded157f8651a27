import type { Page } from "./page.ts";
import type { PageTable, ReadCache } from "./read-cache.ts";

/** Pages that a snapshot may buffer even if the other snapshots have used up the buffer. */
const BUFFERED_MIN = 2;
const BULK_PAGES = 8;

/**
 * One snapshot's access to a table of the cache. It decides when a page is worth building, and
 * buffers the pages that the cache cannot take until the snapshot is closed.
 */
export class PageView<P extends Page> {
  /** The commit that the snapshot shows. */
  sequence = 0;
  readonly pages: readonly (P | undefined)[];
  /** `(key * scale) | 0` is a key's page, and `key & mask` its offset there. */
  readonly scale: number;
  readonly mask: number;
  readonly #cache: ReadCache;
  readonly #table: PageTable<P>;
  readonly #buffered = new Map<number, P>();
  #misses: number[] = [];
  #lastBuilt = Number.NaN;
  #builds = 0;
  #hasEvicted = false;

  constructor(cache: ReadCache, table: PageTable<P>) {
    this.#cache = cache;
    this.#table = table;
    this.pages = table.pages;
    this.scale = 1 / cache.tuning.pageSize;
    this.mask = cache.tuning.pageSize - 1;
  }

  buffered(number: number): P | undefined {
    return this.#buffered.size === 0 ? undefined : this.#buffered.get(number);
  }

  /** Whether the cache could take a page that is built from this snapshot. */
  isCurrent(number: number): boolean {
    return this.#cache.isEnabled && this.validFrom(number) <= this.sequence;
  }

  validFrom(number: number): number {
    return this.#cache.validFrom(this.#table, number);
  }

  /** Counts reads from the store. @returns whether the page should be built instead */
  miss(number: number, reads = 1): boolean {
    const { missesToCache, missesToBuffer, buildsMax } = this.#cache.tuning;
    const isCurrent = this.isCurrent(number);
    const misses = isCurrent ? this.#table.misses : this.#misses;
    const count = (misses[number] ?? 0) + reads;
    // A snapshot that has needed several pages, or the one before, is likely to read all of this one.
    const isBulk =
      (this.#buffered.size >= BULK_PAGES && !this.#hasEvicted) || number === this.#lastBuilt + 1;
    const isCheap = isBulk || (isCurrent && !this.#cache.isFull);
    const isDue =
      count >= (isCheap ? missesToCache : missesToBuffer) &&
      this.#builds < buildsMax &&
      this.#cache.takeBuild();
    misses[number] = isDue ? 0 : count;
    if (!isDue) return false;
    this.#lastBuilt = number;
    this.#builds += 1;
    return true;
  }

  /** Postpones the next attempt to build a page that is corrupt or too large. */
  giveUp(number: number): void {
    const misses = this.isCurrent(number) ? this.#table.misses : this.#misses;
    misses[number] = -1_000_000;
  }

  /** Whether a part of a page that was given up may be built now. If so, it counts as a build. */
  mayBuildPart(number: number): boolean {
    const isGivenUp = this.isCurrent(number) && (this.#table.misses[number] ?? 0) < 0;
    return isGivenUp && !this.#cache.isFull && this.#builds++ < this.#cache.tuning.buildsMax;
  }

  /** Offers the cache a page or a column that was just built. @returns whether it is cached */
  admit(number: number, page: P, bytes: number, column?: number): boolean {
    return this.isCurrent(number) && this.#cache.admit(this.#table, number, page, bytes, column);
  }

  /** Keeps a new or extended page that the cache did not take, in place of the oldest if necessary. */
  buffer(number: number, page: P, addedBytes: number): void {
    const bytes = page.bytes + addedBytes;
    this.#unbuffer(number);
    page.bytes = bytes;
    while (!this.#cache.buffer.reserve(page.bytes)) {
      this.#hasEvicted = true;
      if (this.#buffered.size < BUFFERED_MIN) page.bytes = 0;
      else this.#unbuffer(this.#buffered.keys().next().value as number);
    }
    this.#buffered.set(number, page);
  }

  close(): void {
    if (this.#buffered.size > 0) for (const number of this.#buffered.keys()) this.#unbuffer(number);
    if (this.#misses.length > 0) this.#misses = [];
    this.#lastBuilt = Number.NaN;
    this.#builds = 0;
    this.#hasEvicted = false;
  }

  #unbuffer(number: number): void {
    this.#cache.buffer.release(this.#buffered.get(number)?.bytes ?? 0);
    this.#buffered.delete(number);
  }
}
