/**
 * Entries in the first batch, and the lower bound to which batches shrink for a slow state machine.
 */
const ENTRIES_MIN = 64;
/**
 * The batch size grows only while applying a batch is expected to take less than this many
 * milliseconds.
 */
const TARGET_MS = 20;

/**
 * Chooses how many entries go into one `applyBatch` call. Large batches amortize the round trip to
 * the state machine's thread; small ones bound the time that a slow state machine spends in a call.
 */
export class ApplyBatchSize {
  readonly #min: number;
  readonly #max: number;
  #entries: number;

  constructor(entriesMax: number) {
    this.#min = Math.min(ENTRIES_MIN, entriesMax);
    this.#max = entriesMax;
    this.#entries = this.#min;
  }

  get entries(): number {
    return this.#entries;
  }

  /** Doubles the size after a fast full batch, and reduces it in proportion after a slow one. */
  record(count: number, elapsedMs: number): void {
    if (elapsedMs > 2 * TARGET_MS) {
      const affordable = Math.floor((count * TARGET_MS) / elapsedMs);
      this.#entries = Math.max(this.#min, Math.min(this.#entries, affordable));
    } else if (count >= this.#entries && 2 * elapsedMs <= TARGET_MS) {
      this.#entries = Math.min(this.#max, 2 * this.#entries);
    }
  }
}
