import type { Key, Links } from "../keyed-graph.ts";
import { type LinkArrays, LinkPage, linkBytes } from "./link-page.ts";
import { PageView } from "./page-view.ts";
import type { PageTable, ReadCache } from "./read-cache.ts";

/** One adjacency index of one snapshot in the store. Every entry is verified. */
export interface LinkSource {
  /** Reads a bounded number of relationships, from `into.next` on. */
  read(node: Key, type: number, into: Links): void;
  between(node: Key, type: number, end: Key): readonly Key[];
  /** @returns undefined if the nodes have too many relationships, or a corrupt one */
  page(
    from: Key,
    size: number,
  ): { readonly offsets: Int32Array; readonly links: LinkArrays } | undefined;
}

/** The relationships of one snapshot in one direction, read through the cache. */
export class CachedLinks {
  readonly view: PageView<LinkPage>;
  readonly #cache: ReadCache;
  readonly #table: PageTable<LinkPage>;
  readonly #source: LinkSource;

  constructor(cache: ReadCache, table: PageTable<LinkPage>, source: LinkSource) {
    this.view = new PageView(cache, table);
    this.#cache = cache;
    this.#table = table;
    this.#source = source;
  }

  read(node: Key, type: number, into: Links): void {
    const isFirst = into.next === undefined;
    const page = isFirst ? this.#pageOf(node) : undefined;
    if (page === undefined) this.#source.read(node, type, into);
    else page.read(node & this.view.mask, type, into);
    if (!isFirst && into.next === undefined) this.#cacheHub(node);
  }

  /** Caches a node whose page is too large, after a statement has read a long list of it to the end. */
  #cacheHub(node: Key): void {
    const { view } = this;
    const [number, size] = [(node * view.scale) | 0, view.mask + 1];
    if (!view.mayBuildPart(number)) return;
    const page = view.pages[number] ?? LinkPage.partial(view.validFrom(number), size);
    const bytes = page.fill(node & view.mask, () => this.#source.page(node, 1)?.links);
    this.#cache.put(this.#table, number, page, bytes + (page.bytes === 0 ? 12 * size : 0));
  }

  between(node: Key, type: number, end: Key): readonly Key[] {
    const page = this.#pageOf(node);
    if (page === undefined) return this.#source.between(node, type, end);
    return page.between(node & this.view.mask, type, end) ?? NONE;
  }

  /** Applies a change of this snapshot to the cache. `edge` is negative for a removal. */
  refresh(node: Key, edge: Key, type: number, end: Key): void {
    const { pages, scale, mask, sequence } = this.view;
    const number = (node * scale) | 0;
    this.#table.changedAt[number] = sequence;
    const page = pages[number];
    if (page === undefined) return;
    if (page.patches >= page.size) this.#cache.drop(page);
    else
      this.#cache.put(
        this.#table,
        number,
        page,
        page.patch(node & mask, sequence, edge, type, end),
      );
  }

  #pageOf(node: Key): LinkPage | undefined {
    const { view } = this;
    const number = (node * view.scale) | 0;
    const page = view.pages[number];
    if (page?.isValidAt(node & view.mask, view.sequence) && page.has(node & view.mask)) {
      page.usedAt = this.#cache.clock;
      return page;
    }
    return view.buffered(number) ?? (view.miss(number) ? this.#build(number) : undefined);
  }

  #build(number: number): LinkPage | undefined {
    const { view } = this;
    const size = view.mask + 1;
    const found = this.#source.page(number * size, size);
    if (found === undefined) {
      view.giveUp(number);
      return undefined;
    }
    const validFrom = view.isCurrent(number) ? view.validFrom(number) : view.sequence;
    const page = new LinkPage(validFrom, found.offsets, found.links);
    const bytes = 12 * size + linkBytes(found.links);
    const partial = view.isCurrent(number) ? view.pages[number] : undefined;
    if (partial !== undefined) this.#cache.drop(partial);
    if (!view.admit(number, page, bytes)) view.buffer(number, page, bytes);
    return page;
  }
}

const NONE: readonly Key[] = [];
