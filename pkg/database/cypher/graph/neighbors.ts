import { ANY_TYPE, type Key, type KeyedGraph, type Links } from "../../../storage/keyed-graph.ts";
import type { Adjacency } from "../planner/plan.ts";
import type { EdgeEntry } from "./entries.ts";
import type { WriteSet } from "./write-set.ts";
import type { Incidence } from "./written-entities.ts";

const NONE: readonly Key[] = [];

interface List {
  readonly isOutgoing: boolean;
  readonly type: string | undefined;
  key: number;
}

/**
 * Iterates over the relationships of one node at a time, including the transaction's own. Without a
 * direction, the outgoing ones come first, and a self-loop comes once.
 */
export class Neighbors {
  node: Key = 0;
  /** The current relationship and the node at its other end, after `next` has returned true. */
  edge: Key = 0;
  end: Key = 0;
  readonly #writeSet: WriteSet;
  /** One list is read for each combination of a direction and a type. */
  readonly #lists: readonly List[];
  readonly #isUndirected: boolean;
  readonly #links: Links = { edges: NONE, ends: NONE, from: 0, to: 0, next: undefined };
  #epoch = -1;
  #keyed: KeyedGraph | undefined;
  #other: Key | undefined;
  #list = 0;
  /** The end that is passed over in the current list. */
  #skipped: Key = 0;
  /** The transaction has deleted stored relationships, which are passed over too. */
  #hasDeleted = false;
  /** The new relationships that follow the stored ones of the current list. */
  #created: Iterator<Key, undefined> | undefined;

  constructor(writeSet: WriteSet, { direction, types }: Adjacency) {
    this.#writeSet = writeSet;
    this.#isUndirected = direction === "both";
    const directions = direction === "both" ? [true, false] : [direction === "out"];
    this.#lists = directions.flatMap((isOutgoing) =>
      (types ?? [undefined]).map((type) => ({ isOutgoing, type, key: ANY_TYPE })),
    );
  }

  /** @param other - only the relationships that lead to this node */
  start(node: Key, other?: Key): void {
    if (this.#epoch !== this.#writeSet.epoch) this.#resolveTypes();
    this.node = node;
    this.#other = other;
    this.#list = -1;
    this.#hasDeleted = this.#writeSet.edges.deletedCount > 0;
    this.#created = undefined;
    this.#links.to = 0;
    this.#links.next = undefined;
  }

  next(): boolean {
    const links = this.#links;
    for (;;) {
      while (links.from < links.to) {
        const at = links.from++;
        this.end = links.ends[at] as Key;
        this.edge = links.edges[at] as Key;
        if (this.end !== this.#skipped && !(this.#hasDeleted && this.#isDeleted())) return true;
      }
      if (this.#created !== undefined && this.#nextCreated()) return true;
      if (!this.#load()) return false;
      this.#writeSet.hits += links.to - links.from;
    }
  }

  /** The number of relationships of a directed pattern, without visiting them. */
  count(): number {
    const written = this.#writeSet.edges;
    let count = 0;
    while (this.#load()) count += this.#links.to - this.#links.from;
    this.#created = undefined;
    if (written.byKey.size === 0) return count;
    for (const list of this.#lists)
      count -= this.#hasDeleted ? written.incident("deleted", this.#incidence(list)).size : 0;
    return count + this.createdCount();
  }

  /** How many of the relationships the transaction has created. It reads nothing. */
  createdCount(): number {
    const written = this.#writeSet.edges;
    let count = 0;
    for (const list of written.createdCount === 0 ? [] : this.#lists)
      count += written.incident("created", this.#incidence(list)).size;
    return count;
  }

  #resolveTypes(): void {
    const { keyed } = this.#writeSet.source;
    this.#keyed = keyed;
    this.#epoch = this.#writeSet.epoch;
    for (const list of this.#lists)
      list.key = list.type === undefined ? ANY_TYPE : keyed.typeKey(list.type);
  }

  #load(): boolean {
    const links = this.#links;
    if (links.next === undefined) this.#list += 1;
    if (this.#list >= this.#lists.length) return false;
    const list = this.#lists[this.#list] as List;
    const keyed = this.#keyed as KeyedGraph;
    const node = this.node;
    const other = this.#other;
    this.#skipped = this.#isUndirected && !list.isOutgoing ? node : 0;
    if (other === undefined && node > 0) keyed.links(node, list.key, list.isOutgoing, links);
    else if (other === undefined || node < 0 || other < 0) this.#set(NONE, NONE);
    else {
      const edges = list.isOutgoing
        ? keyed.between(node, list.key, other)
        : keyed.between(other, list.key, node);
      this.#set(edges, edges.length === 0 ? NONE : edges.map(() => other));
    }
    const written = this.#writeSet.edges;
    if (written.createdCount > 0 && links.next === undefined)
      this.#created = written.incident("created", this.#incidence(list)).values();
    this.#writeSet.hits += 1;
    return true;
  }

  #incidence({ isOutgoing, type }: List): Incidence {
    return { node: this.node, isOutgoing, type, other: this.#other };
  }

  #isDeleted(): boolean {
    return this.#writeSet.edges.byKey.get(this.edge)?.deleted === true;
  }

  #nextCreated(): boolean {
    const created = this.#created as Iterator<Key, undefined>;
    const { isOutgoing } = this.#lists[this.#list] as List;
    for (let key = created.next().value; key !== undefined; key = created.next().value) {
      const { source, target } = this.#writeSet.edges.byKey.get(key) as EdgeEntry;
      this.#writeSet.hits += 1;
      this.edge = key;
      this.end = isOutgoing ? target : source;
      if (this.end !== this.#skipped) return true;
    }
    this.#created = undefined;
    return false;
  }

  #set(edges: readonly Key[], ends: readonly Key[]): void {
    const links = this.#links;
    links.edges = edges;
    links.ends = ends;
    links.from = 0;
    links.to = edges.length;
  }
}

/** Counts the relationships of a node without visiting them. */
export function degrees(
  writeSet: WriteSet,
  { direction, types }: Adjacency,
): (node: Key) => number {
  const count = (neighbors: Neighbors, node: Key, other?: Key): number => {
    neighbors.start(node, other);
    return neighbors.count();
  };
  const own = new Neighbors(writeSet, { direction: direction === "in" ? "in" : "out", types });
  if (direction !== "both") return (node) => count(own, node);
  const incoming = new Neighbors(writeSet, { direction: "in", types });
  return (node) => {
    const from = count(own, node);
    const to = count(incoming, node);
    // A self-loop is in both lists.
    return from + to - (from === 0 || to === 0 ? 0 : count(own, node, node));
  };
}
