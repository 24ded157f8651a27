import type { Position } from "../base/index.js";
import type { ApplyResult, Entry } from "../replication/ports/index.js";

/** The feed retains at least its last batch, and older ones within both of these limits. */
const RETAINED_ENTRIES_MAX = 10_000;
const RETAINED_BYTES_MAX = 16 * 1024 * 1024;

interface Batch {
  readonly entries: readonly Entry[];
  readonly results: readonly ApplyResult[];
  readonly bytes: number;
}

/**
 * The most recently applied entries with their results. All watchers read from this one buffer, so
 * a slow one costs no memory and never delays a write.
 */
export class CommandFeed {
  /** Increases whenever a snapshot replaces the state. */
  generation = 0;
  /** The last applied entry. */
  position: Position;
  /** The entry before the first one retained. */
  base: Position;
  /** Every command after this index is retained. */
  completeAfter: number;
  isClosed = false;
  readonly listeners = new Set<() => void>();
  #batches: Batch[] = [];
  #bytes = 0;

  /** @param lastCommandIndex - no entry after this index, up to `position`, is a command */
  constructor(position: Position, lastCommandIndex: number = position.index) {
    this.position = position;
    this.base = position;
    this.completeAfter = lastCommandIndex;
  }

  /** Call in the same turn of the event loop in which the batch becomes visible to reads. */
  publish(entries: readonly Entry[], results: readonly ApplyResult[]): void {
    if (entries.length === 0) return;
    let bytes = 0;
    for (const { payload } of entries) bytes += payload.length;
    for (const one of results)
      if (one.ok && typeof one.value === "string") bytes += one.value.length;
    this.#batches.push({ entries, results, bytes });
    this.#bytes += bytes;
    this.position = endOf(entries);
    while (this.#batches.length > 1 && this.#isFull()) {
      const oldest = this.#batches.shift() as Batch;
      this.#bytes -= oldest.bytes;
      this.base = endOf(oldest.entries);
      this.completeAfter = oldest.results.at(-1)?.index ?? this.completeAfter;
    }
    this.#notify();
  }

  /** Call when a snapshot has replaced the state. */
  reset(position: Position): void {
    this.generation += 1;
    this.position = position;
    this.base = position;
    this.completeAfter = position.index;
    this.#batches = [];
    this.#bytes = 0;
    this.#notify();
  }

  close(): void {
    this.isClosed = true;
    this.#notify();
  }

  /** @param index - after `base`, and at most `position` */
  at(index: number): { readonly entry: Entry; readonly result: ApplyResult | undefined } {
    const batch = firstFrom(this.#batches, index, ({ entries }) => endOf(entries).index) as Batch;
    const entry = batch.entries[index - (batch.entries[0] as Entry).index] as Entry;
    const result = firstFrom(batch.results, index, (one) => one.index);
    return { entry, result: result?.index === index ? result : undefined };
  }

  #isFull(): boolean {
    const entries = this.position.index - this.base.index;
    return entries > RETAINED_ENTRIES_MAX || this.#bytes > RETAINED_BYTES_MAX;
  }

  #notify(): void {
    for (const listener of this.listeners) listener();
  }
}

function endOf(entries: readonly Entry[]): Position {
  const { index, term } = entries.at(-1) as Entry;
  return { index, term };
}

/** Binary search for the first item at or after `index`. */
function firstFrom<T>(
  items: readonly T[],
  index: number,
  indexOf: (item: T) => number,
): T | undefined {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (indexOf(items[middle] as T) < index) low = middle + 1;
    else high = middle;
  }
  return items[low];
}
