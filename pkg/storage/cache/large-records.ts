/** A snapshot remembers a fixed number of records, which bounds the memory of smaller ones. */
export const LARGE_RECORD_BYTES = 2_048;
const NEWER_BYTES_MAX = 4 * 1024 * 1024;
/** The records of one row, which a statement may read in turn, are kept whatever their size. */
const NEWER_COUNT_MIN = 3;

interface Remembered {
  readonly slots: ({ readonly key: number } | undefined)[];
  readonly key: number;
  readonly bytes: number;
}

/**
 * Bounds the large records that the snapshots of one thread remember together. A statement that
 * waits for its client would otherwise keep its last records for as long as it waits.
 */
export class LargeRecords {
  readonly #queue: Remembered[] = [];
  #bytes = 0;

  /** Counts the record at `key % slots.length`, and clears the slots of the oldest ones. */
  add(record: Remembered): void {
    this.#queue.push(record);
    this.#bytes += record.bytes;
    while (this.#queue.length > NEWER_COUNT_MIN) {
      const { slots, key, bytes } = this.#queue[0] as Remembered;
      // Its own size does not count, so that small records cannot keep displacing a very large one.
      if (this.#bytes - bytes <= NEWER_BYTES_MAX) return;
      this.#queue.shift();
      this.#bytes -= bytes;
      if (slots[key % slots.length]?.key === key) slots[key % slots.length] = undefined;
    }
  }
}
