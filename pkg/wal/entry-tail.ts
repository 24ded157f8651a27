import type { Entry } from "../replication/ports/index.ts";
import type { ReadBatch } from "./entry-reader.ts";
import { LOG_LIMITS } from "./limits.ts";

/**
 * A cache of the most recent entries, contiguous up to the last index and bounded in bytes and
 * count.
 */
export class EntryTail {
  #entries: (Entry | undefined)[] = [];
  #head = 0;
  #first = 0;
  #bytes = 0;

  /** Index of the oldest cached entry; `MAX_SAFE_INTEGER` if the cache is empty. */
  get first(): number {
    return this.#head < this.#entries.length ? this.#first : Number.MAX_SAFE_INTEGER;
  }

  clear(): void {
    this.#entries = [];
    this.#head = 0;
    this.#bytes = 0;
  }

  push(entry: Entry): void {
    if (this.#head === this.#entries.length) this.#first = entry.index;
    this.#entries.push(entry);
    this.#bytes += entry.payload.length;
    while (
      this.#bytes > LOG_LIMITS.tailBytesMax ||
      this.#entries.length - this.#head > LOG_LIMITS.tailEntriesMax
    ) {
      this.#dropOldest();
    }
    if (this.#head > LOG_LIMITS.tailEntriesMax) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  /**
   * Appends the cached entries from index `from` to `to` to `into`, stopping at its byte limit.
   * `from` must not precede the oldest cached entry.
   */
  readInto(from: number, to: number, into: ReadBatch): void {
    for (let index = from; index <= to; index += 1) {
      const entry = this.#entries[this.#head + index - this.#first] as Entry;
      if (entry.payload.length > into.bytesLeft && into.entries.length > 0) return;
      into.bytesLeft -= entry.payload.length;
      into.entries.push(entry);
    }
  }

  truncate(from: number): void {
    while (this.#entries.length > this.#head) {
      const entry = this.#entries.at(-1) as Entry;
      if (entry.index < from) return;
      this.#bytes -= entry.payload.length;
      this.#entries.pop();
    }
    this.clear();
  }

  #dropOldest(): void {
    this.#bytes -= this.#entries[this.#head]?.payload.length ?? 0;
    this.#entries[this.#head] = undefined;
    this.#head += 1;
    this.#first += 1;
  }
}
