import { compareUtf8 } from "../../base/index.js";

/** A set of ids with range scans in ascending order. It is sorted lazily after each change. */
export class IdSet {
  readonly #ids = new Set<string>();
  #sorted: readonly string[] | undefined;

  get size(): number {
    return this.#ids.size;
  }

  add(id: string): void {
    if (this.#ids.has(id)) return;
    this.#ids.add(id);
    this.#sorted = undefined;
  }

  delete(id: string): void {
    if (this.#ids.delete(id)) this.#sorted = undefined;
  }

  /**
   * Returns the ids greater than `after` and up to and including `last`, in ascending order. An
   * undefined bound leaves that side unlimited.
   */
  between(after: string | undefined, last: string | undefined): readonly string[] {
    this.#sorted ??= [...this.#ids].sort(compareUtf8);
    const from = after === undefined ? 0 : this.#countUpTo(after);
    const to = last === undefined ? this.#sorted.length : this.#countUpTo(last);
    return from === 0 && to === this.#sorted.length ? this.#sorted : this.#sorted.slice(from, to);
  }

  #countUpTo(id: string): number {
    const sorted = this.#sorted ?? [];
    let low = 0;
    let high = sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareUtf8(sorted[middle] as string, id) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
