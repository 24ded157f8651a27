import type { Key, SearchIndex } from "../keyed-graph.ts";
import type { PageTable, ReadCache } from "./read-cache.ts";
import { SeekPage } from "./seek-page.ts";

/** Results are kept only from this many seeks in one snapshot on, as in a load of relationships. */
const BULK_SEEKS = 64;

/**
 * The equality seeks of one snapshot for nodes or for relationships. A commit does not say which
 * values it changed, so any change to an entity of that kind discards all results.
 */
export class CachedSeeks {
  /** The commit that the snapshot shows. */
  sequence = 0;
  readonly #cache: ReadCache;
  readonly #table: PageTable<SeekPage>;
  #misses = 0;

  constructor(cache: ReadCache, table: PageTable<SeekPage>) {
    this.#cache = cache;
    this.#table = table;
  }

  get(index: SearchIndex, value: string): readonly Key[] | undefined {
    const page = this.#table.pages[0];
    if (page === undefined || page.changedAt > this.sequence) return undefined;
    page.usedAt = this.#cache.clock;
    return page.get(index, value);
  }

  /** Offers the complete result of a seek in the store. */
  add(index: SearchIndex, value: string, keys: readonly Key[]): void {
    const cache = this.#cache;
    this.#misses += 1;
    if (this.#misses < BULK_SEEKS || cache.isFull) return;
    const validFrom = cache.validFrom(this.#table, 0);
    if (validFrom > this.sequence) return;
    const page = this.#table.pages[0] ?? new SeekPage(0, validFrom);
    const bytes = SeekPage.bytesOf(value, keys);
    if (cache.put(this.#table, 0, page, bytes)) page.set(index, value, keys);
  }

  /** Call if a commit up to this snapshot has changed an entity. */
  invalidate(): void {
    const [page] = this.#table.pages;
    this.#table.changedAt[0] = this.sequence;
    if (page !== undefined) this.#cache.drop(page);
  }

  close(): void {
    this.#misses = 0;
  }
}
