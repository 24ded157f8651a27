import { type Key, type Links, lowerBound } from "../../../storage/keyed-graph.ts";
import { type Adjacency, REVERSED } from "../planner/plan.ts";
import { Neighbors } from "./neighbors.ts";
import type { WriteSet } from "./write-set.ts";

/** The relationships of one type and direction at a node, ordered by their other end. */
interface SortedList extends Links {
  readonly type: number;
  readonly isOutgoing: boolean;
  /** The position of the first relationship. `from` advances during a merge. */
  start: number;
  /** The end that is passed over, so that a self-loop comes once. */
  skipped: Key;
}

/**
 * Iterates over the pairs of relationships that lead from two nodes to a common neighbor.
 *
 * Sorted adjacency lists are merged, skipping ahead in whichever is behind, so the shorter one bounds
 * the cost. Where the lists are not at hand, each neighbor of the first node is probed instead. Both
 * ways give the same order.
 */
export class SharedNeighbors {
  /** The two relationships and their common end, after `next` has returned true. */
  first: Key = 0;
  second: Key = 0;
  node: Key = 0;
  readonly #writeSet: WriteSet;
  readonly #outer: Neighbors;
  readonly #inner: Neighbors;
  readonly #outerLists: readonly SortedList[];
  readonly #innerLists: readonly SortedList[];
  /** The node whose relationships `#innerLists` has, and whether it has all of them. */
  #other: Key = 0;
  #hasInnerLists = false;
  #isMerging = false;
  /** Whether `first` and `node` are set, and may have further partners. */
  #hasFirst = false;
  #outerList = 0;
  #innerList = 0;
  #innerAt = 0;

  /** The write set must not change while this is in use. */
  constructor(writeSet: WriteSet, first: Adjacency, second: Adjacency) {
    this.#writeSet = writeSet;
    const towardsOther = { direction: REVERSED[second.direction], types: second.types };
    this.#outer = new Neighbors(writeSet, first);
    this.#inner = new Neighbors(writeSet, towardsOther);
    this.#outerLists = this.#listsOf(first, [true, false]);
    this.#innerLists = this.#listsOf(second, [false, true]);
  }

  start(one: Key, other: Key): void {
    if (other !== this.#other) this.#hasInnerLists = this.#read(this.#innerLists, other);
    this.#other = other;
    this.#hasFirst = false;
    this.#isMerging = this.#hasInnerLists && this.#read(this.#outerLists, one);
    this.#outerList = 0;
    if (this.#isMerging) this.#rewind();
    else this.#outer.start(one);
  }

  /** @returns false at the end; undefined after a step that has found no pair */
  next(): boolean | undefined {
    if (this.#hasFirst && (this.#isMerging ? this.#nextMerged() : this.#nextProbed())) return true;
    this.#hasFirst = false;
    return this.#isMerging ? this.#merge() : this.#probe();
  }

  #probe(): false | undefined {
    if (!this.#outer.next()) return false;
    this.first = this.#outer.edge;
    this.node = this.#outer.end;
    this.#inner.start(this.node, this.#other);
    this.#hasFirst = true;
    return undefined;
  }

  #nextProbed(): boolean {
    if (!this.#inner.next()) return false;
    this.second = this.#inner.edge;
    return true;
  }

  #merge(): false | undefined {
    const outer = this.#outerLists[this.#outerList] as SortedList;
    if (outer.from === outer.to) {
      if (++this.#outerList === this.#outerLists.length) return false;
      this.#rewind();
      return undefined;
    }
    const node = outer.ends[outer.from] as Key;
    let least = Infinity;
    for (const inner of this.#innerLists) {
      skipTo(inner, node);
      if (inner.from < inner.to) least = Math.min(least, inner.ends[inner.from] as Key);
    }
    if (least === Infinity) outer.from = outer.to;
    else if (least > node) skipTo(outer, least);
    else {
      this.first = outer.edges[outer.from++] as Key;
      this.node = node;
      this.#hasFirst = node !== outer.skipped;
      this.#innerList = 0;
      this.#innerAt = 0;
    }
    return undefined;
  }

  #nextMerged(): boolean {
    for (; this.#innerList < this.#innerLists.length; this.#innerList += 1) {
      const { ends, edges, from, to, skipped } = this.#innerLists[this.#innerList] as SortedList;
      const at = from + this.#innerAt++;
      if (at < to && ends[at] === this.node && this.node !== skipped) {
        this.second = edges[at] as Key;
        this.#writeSet.hits += 2;
        return true;
      }
      this.#innerAt = 0;
    }
    return false;
  }

  #rewind(): void {
    for (const list of this.#innerLists) list.from = list.start;
  }

  /** @returns whether the lists now have all relationships of the node */
  #read(lists: readonly SortedList[], node: Key): boolean {
    const writeSet = this.#writeSet;
    if (lists.length === 0 || node < 0 || writeSet.edges.byKey.size > 0) return false;
    const { isOutgoing } = lists[0] as SortedList;
    for (const list of lists) {
      list.next = undefined;
      writeSet.source.keyed.links(node, list.type, list.isOutgoing, list);
      writeSet.hits += 1;
      if (list.next !== undefined) return false;
      list.start = list.from;
      list.skipped = list.isOutgoing === isOutgoing ? 0 : node;
    }
    return true;
  }

  /**
   * A pattern without types has none, because a node's relationships are ordered by type first.
   * @param both - the order of the directions of an undirected pattern
   */
  #listsOf({ direction, types = [] }: Adjacency, both: readonly boolean[]): SortedList[] {
    const { keyed } = this.#writeSet.source;
    return (direction === "both" ? both : [direction === "out"]).flatMap((isOutgoing) =>
      types.map((name) => ({
        edges: [],
        ends: [],
        from: 0,
        to: 0,
        next: undefined,
        type: keyed.typeKey(name),
        isOutgoing,
        start: 0,
        skipped: 0,
      })),
    );
  }
}

function skipTo(list: SortedList, end: Key): void {
  if (list.from < list.to && (list.ends[list.from] as Key) < end)
    list.from = lowerBound(list.ends, end, list.from + 1, list.to);
}
