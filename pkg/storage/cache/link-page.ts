import { ANY_TYPE, type Key, type Links, lowerBound } from "../keyed-graph.ts";
import { Page } from "./page.ts";

type KeyArray = Int32Array | Float64Array;

/** Relationships in parallel arrays. Those of one node are ordered by type, other end and key. */
export interface LinkArrays {
  readonly types: KeyArray;
  readonly ends: KeyArray;
  readonly edges: KeyArray;
}

const INT32_MAX = 2 ** 31 - 1;
const ARRAYS_BYTES = 400;

/** @param keyMax - the greatest key that they must hold */
export function linkArrays(length: number, keyMax: Key): LinkArrays {
  const Keys = keyMax > INT32_MAX ? Float64Array : Int32Array;
  return { types: new Keys(length), ends: new Keys(length), edges: new Keys(length) };
}

export const linkBytes = ({ edges }: LinkArrays): number => ARRAYS_BYTES + 3 * edges.byteLength;

/** The relationships of a range of nodes in one direction, in compressed sparse row form. */
export class LinkPage extends Page {
  /** Where the relationships of each node begin in `#base`. */
  readonly #offsets: Int32Array;
  readonly #base: LinkArrays;
  /** All relationships of the nodes that have changed since the page was built. */
  #patched: (LinkArrays | undefined)[] | undefined;
  /** In a partial page, the nodes for which `fill` has been called. */
  #offered: Set<number> | undefined;

  constructor(validFrom: number, offsets: Int32Array, base: LinkArrays) {
    super(offsets.length - 1, validFrom);
    this.#offsets = offsets;
    this.#base = base;
  }

  /** A page for nodes that have too many relationships to be read together. `fill` adds them singly. */
  static partial(validFrom: number, size: number): LinkPage {
    const page = new LinkPage(validFrom, new Int32Array(size + 1), linkArrays(0, 0));
    page.#offered = new Set();
    return page;
  }

  has(offset: number): boolean {
    return this.#offered === undefined || this.#patched?.[offset] !== undefined;
  }

  /** Adds a node to a partial page, and tries that only once. @returns the bytes allocated */
  fill(offset: number, read: () => LinkArrays | undefined): number {
    if (this.#offered === undefined || this.#offered.has(offset)) return 0;
    this.#offered.add(offset);
    const links = read();
    this.#patched ??= new Array(this.size).fill(undefined);
    this.#patched[offset] = links;
    return links === undefined ? 0 : linkBytes(links);
  }

  read(offset: number, type: number, into: Links): void {
    const patched = this.#patched?.[offset];
    const { types, ends, edges } = patched ?? this.#base;
    let from = patched === undefined ? (this.#offsets[offset] as number) : 0;
    let to = patched === undefined ? (this.#offsets[offset + 1] as number) : types.length;
    if (type !== ANY_TYPE && from < to) {
      if (types[from] !== type) from = lowerBound(types, type, from, to);
      if (types[to - 1] !== type) to = lowerBound(types, type + 1, from, to);
    }
    into.ends = ends;
    into.edges = edges;
    into.from = from;
    into.to = to;
    into.next = undefined;
  }

  /** The relationships of a node that lead to another one. */
  between(offset: number, type: number, end: Key): Key[] | undefined {
    const patched = this.#patched?.[offset];
    const { types, ends, edges } = patched ?? this.#base;
    let from = patched === undefined ? (this.#offsets[offset] as number) : 0;
    const last = patched === undefined ? (this.#offsets[offset + 1] as number) : types.length;
    if (type !== ANY_TYPE && from < last && types[from] !== type)
      from = lowerBound(types, type, from, last);
    let found: Key[] | undefined;
    // The ends ascend within each type.
    while (from < last && (type === ANY_TYPE || types[from] === type)) {
      const own = types[from] as number;
      const to = types[last - 1] === own ? last : lowerBound(types, own + 1, from, last);
      for (let at = lowerBound(ends, end, from, to); at < to && ends[at] === end; at += 1) {
        found ??= [];
        found.push(edges[at] as Key);
      }
      from = to;
    }
    return found;
  }

  /**
   * Adds a relationship, or removes it if `edge` is negative. The node's arrays are copied, because
   * a running statement may be iterating over them.
   * @returns the change of the page's size in bytes
   */
  patch(offset: number, sequence: number, edge: Key, type: number, end: Key): number {
    if (!this.has(offset)) return this.stamp(offset, sequence);
    const patched = this.#patched?.[offset];
    const old = patched ?? this.#base;
    const from = patched === undefined ? (this.#offsets[offset] as number) : 0;
    const to = patched === undefined ? (this.#offsets[offset + 1] as number) : old.types.length;
    let [low, high] = [from, to];
    for (const [keys, key] of [
      [old.types, type],
      [old.ends, end],
      [old.edges, Math.abs(edge)],
    ] as const) {
      low = lowerBound(keys, key, low, high);
      high = lowerBound(keys, key + 1, low, high);
    }
    const added = edge > 0 ? 1 : 0;
    const keyMax = old.edges instanceof Float64Array ? Infinity : Math.max(edge, end);
    const next = linkArrays(to - from - (high - low) + added, keyMax);
    for (const [name, key] of [
      ["types", type],
      ["ends", end],
      ["edges", edge],
    ] as const) {
      next[name].set(old[name].subarray(from, low));
      if (edge > 0) next[name][low - from] = key;
      next[name].set(old[name].subarray(high, to), low - from + added);
    }
    this.#patched ??= new Array(this.size).fill(undefined);
    this.#patched[offset] = next;
    return this.stamp(offset, sequence) + linkBytes(next) - (patched ? linkBytes(patched) : 0);
  }
}
