/** Indexes over the entries of a write set. */

import type { Key, RangeSeek } from "../../../storage/keyed-graph.ts";

export interface EntryIndex<E> {
  /** Either entry may be absent. If both are present, they have the same key. */
  replace(before: E | undefined, after: E | undefined): void;
}

interface Keyed {
  readonly key: Key;
}

const NO_KEYS: ReadonlySet<Key> = new Set();
const NO_GROUPS: readonly never[] = [];

/** Keys by group. A key that stays in its group keeps its position there. */
export class HashIndex<E extends Keyed> implements EntryIndex<E> {
  readonly #groupsOf: (entry: E) => readonly unknown[];
  readonly #keys = new Map<unknown, Set<Key>>();

  constructor(groupsOf: (entry: E) => readonly unknown[]) {
    this.#groupsOf = groupsOf;
  }

  get(group: unknown): ReadonlySet<Key> {
    return this.#keys.get(group) ?? NO_KEYS;
  }

  /** The groups that have a key. */
  groups(): unknown[] {
    return [...this.#keys.keys()];
  }

  replace(before: E | undefined, after: E | undefined): void {
    const { key } = (after ?? before) as E;
    const left = before === undefined ? NO_GROUPS : this.#groupsOf(before);
    const joined = after === undefined ? NO_GROUPS : this.#groupsOf(after);
    for (const group of left) {
      const keys = joined.includes(group) ? undefined : this.#keys.get(group);
      if (keys?.delete(key) && keys.size === 0) this.#keys.delete(group);
    }
    for (const group of joined) {
      const keys = this.#keys.get(group);
      if (keys === undefined) this.#keys.set(group, new Set([key]));
      else keys.add(key);
    }
  }
}

/** A key with the bytes of its sort key as Latin-1, in which strings compare bytewise. */
export interface OrderedKey extends Keyed {
  readonly order: string;
}

/** A full leaf is split in half. An insertion moves at most this many items. */
const LEAF_MAX = 256;

/** Keys in the order of a sort key: a B-tree of two levels. */
export class OrderedIndex<E extends Keyed> implements EntryIndex<E> {
  readonly #orderOf: (entry: E) => string | undefined;
  /** Sorted, and none is empty. */
  readonly #leaves: OrderedKey[][] = [];

  /** @param orderOf - undefined for an entry that the index does not cover */
  constructor(orderOf: (entry: E) => string | undefined) {
    this.#orderOf = orderOf;
  }

  replace(before: E | undefined, after: E | undefined): void {
    const { key } = (after ?? before) as E;
    const removed = before && this.#orderOf(before);
    const added = after && this.#orderOf(after);
    if (removed === added) return;
    if (removed !== undefined) this.#remove({ order: removed, key });
    if (added !== undefined) this.#add({ order: added, key });
  }

  /** The index must not change during the iteration. */
  *range({ from, to, isDescending }: Omit<RangeSeek, "index">): Generator<OrderedKey, void> {
    const low = Buffer.from(from).toString("latin1");
    const high = Buffer.from(to).toString("latin1");
    const leaves = this.#leaves;
    const step = isDescending ? -1 : 1;
    let [leaf, at] = this.#locate({ order: isDescending ? high : low, key: Infinity });
    if (isDescending) at -= 1;
    while (leaf >= 0 && leaf < leaves.length) {
      const item = leaves[leaf]?.[at];
      if (item === undefined) {
        leaf += step;
        at = isDescending ? (leaves[leaf]?.length ?? 0) - 1 : 0;
        continue;
      }
      if (item.order < low || item.order >= high) return;
      yield item;
      at += step;
    }
  }

  #add(item: OrderedKey): void {
    const [leaf, at] = this.#locate(item);
    const items = this.#leaves[leaf];
    if (items === undefined) {
      this.#leaves.push([item]);
      return;
    }
    items.splice(at, 0, item);
    if (items.length > LEAF_MAX) this.#leaves.splice(leaf + 1, 0, items.splice(LEAF_MAX / 2));
  }

  #remove(item: OrderedKey): void {
    const [leaf, at] = this.#locate(item);
    const items = this.#leaves[leaf] as OrderedKey[];
    items.splice(at, 1);
    if (items.length === 0) this.#leaves.splice(leaf, 1);
  }

  /** The position of an item, or the one at which it would be inserted. */
  #locate({ order, key }: OrderedKey): [leaf: number, at: number] {
    // New keys descend, so equal values stay in the order of their creation.
    const isBefore = (one: OrderedKey): boolean =>
      one.order === order ? one.key > key : one.order < order;
    const leaves = this.#leaves;
    const leaf = partition(leaves, leaves.length - 1, (one) => isBefore(one.at(-1) as OrderedKey));
    const items = leaves[leaf] ?? [];
    return [leaf, partition(items, items.length, isBefore)];
  }
}

/** The first position below `end` whose item is not before the sought one, or else `end`. */
function partition<T>(items: readonly T[], end: number, isBefore: (item: T) => boolean): number {
  let low = 0;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
