import type { Key } from "../keyed-graph.ts";
import type { Value } from "../values/index.ts";
import { type Cell, type Column, NULL_INTEGER } from "./record-page.ts";

/**
 * The pages of one column that hold only integers, or one shared value. The way through a page and
 * its column takes six dependent loads, each of which misses the CPU cache in a large graph.
 */
export class ColumnDirectory {
  /** The cache's clock. The next snapshot may patch or evict the pages, which ends their validity. */
  readonly clock: number;
  readonly #pageSize: number;
  readonly #integers: (Int32Array | undefined)[];
  readonly #shared: Cell[];

  constructor(clock: number, pageSize: number, pages: number) {
    this.clock = clock;
    this.#pageSize = pageSize;
    this.#integers = new Array(pages).fill(undefined);
    this.#shared = new Array(pages).fill(undefined);
  }

  /** @param cells - cached, and valid in the snapshot for all keys of the page */
  add(number: number, { integers, shared }: Column): void {
    this.#integers[number] = integers;
    this.#shared[number] = shared;
  }

  /** Reads the keys from position `from` on. @returns the position of the first that it lacks */
  read(keys: readonly (Key | null)[], from: number, count: number, into: Value[]): number {
    const pages = this.#integers;
    const shared = this.#shared;
    const absent = NULL_INTEGER;
    const mask = this.#pageSize - 1;
    const shift = 32 - Math.clz32(mask);
    for (let at = from; at < count; at += 1) {
      const key = keys[at] as Key | null;
      if (key === null || (key | 0) !== key) return at;
      const integers = pages[key >> shift];
      if (integers === undefined) {
        const value = shared[key >> shift];
        if (value === undefined) return at;
        into[at] = value;
        continue;
      }
      const integer = integers[key & mask] as number;
      if (integer === absent) into[at] = null;
      else into[at] = integer;
    }
    return count;
  }
}
