import type { Key, KeyPage } from "../keyed-graph.ts";
import { isHashedId, numericId } from "../values/index.ts";
import { HashedIdPage } from "./hashed-id-page.ts";
import type { PageTable, ReadCache } from "./read-cache.ts";

/** The keys after one and their ids, in key order. */
export type IdSource = (after: Key, limit: number) => readonly (readonly [Key, string])[];

const ENTRY_BYTES = 56;
/** A `Map` holds at most 2^24 entries. */
const ENTRIES_MAX = 2 ** 24;

/**
 * Finds nodes or relationships by the hash of their id, which the store does not index. The first
 * lookup reads all ids, and later ones only those of newer entities, because keys ascend and an
 * entity keeps its id.
 */
export class CachedHashedIds {
  readonly #cache: ReadCache;
  readonly #table: PageTable<HashedIdPage>;
  readonly #source: IdSource;

  constructor(cache: ReadCache, table: PageTable<HashedIdPage>, source: IdSource) {
    this.#cache = cache;
    this.#table = table;
    this.#source = source;
  }

  /**
   * The keys may include those of entities that the snapshot does not have.
   * @param version - of the snapshot
   */
  find(
    hashes: ReadonlySet<number>,
    version: number,
    after: Key | undefined,
    limit: number,
  ): KeyPage<Key> {
    const [page] = this.#table.pages;
    const from = after ?? page?.completeUpTo(version) ?? 0;
    const keys: Key[] = [];
    if (page !== undefined) page.usedAt = this.#cache.clock;
    if (page !== undefined && after === undefined)
      for (const hash of hashes) keys.push(...page.keysOf(hash).filter((key) => key <= from));
    const rows = this.#source(from, limit);
    const hashed = rows
      .map(([key, id]) => [key, numericId(id)] as const)
      .filter(([, hash]) => isHashedId(hash));
    for (const [key, hash] of hashed) if (hashes.has(hash)) keys.push(key);
    const last = rows.at(-1)?.[0];
    if (last !== undefined) this.#extend(hashed, from, last, version);
    return { keys, after: rows.length < limit ? undefined : last };
  }

  #extend(hashed: readonly (readonly [Key, number])[], from: Key, to: Key, version: number): void {
    const cache = this.#cache;
    const page = this.#table.pages[0] ?? new HashedIdPage();
    if (!cache.isEnabled || from !== page.completeUpTo(Infinity)) return;
    if (page.entries + hashed.length > ENTRIES_MAX) return;
    if (cache.put(this.#table, 0, page, ENTRY_BYTES * hashed.length))
      page.extend(hashed, to, version);
  }
}
