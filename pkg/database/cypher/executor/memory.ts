import type { QueryMemory } from "../../../base/index.ts";
import { estimateBytes, isList, type Value } from "../../../storage/values/index.ts";
import { SMALLER_BATCHES } from "../change-limit.ts";
import { type CypherError, runtimeError } from "../errors.ts";

/** The shared budget is drawn in such parts. The first is free, so that small statements never fail. */
const GRANT_BYTES = 1024 * 1024;
/** Smaller values are not worth checking one by one. */
const LARGE_LENGTH = 1_024;
/** A list item, with the copy that growing the list makes. */
const ITEM_BYTES = 16;
/** V8 aborts the process if an array grows much beyond this, whatever memory is free. */
const ITEMS_MAX = 2 ** 26;

/** Counts the memory that one statement holds, by estimate, and fails it at its budget. */
export class MemoryTracker {
  /** Counts the large values that have been built, so that a loop can tell when to look. */
  allocated = 0;
  /** The running batches whose commit frees their memory, so that smaller ones would need less. */
  openBatches = 0;
  /** Whether some of the memory is that of a write set, which batches would bound. */
  hasWrites = false;
  readonly #limits: QueryMemory | undefined;
  readonly #bytesMax: number;
  #used = 0;
  #granted = GRANT_BYTES;

  constructor(limits: QueryMemory | undefined) {
    this.#limits = limits;
    this.#bytesMax = limits?.queryBytesMax ?? Infinity;
  }

  /** @throws CypherError `MemoryLimit`, having counted nothing */
  grow(bytes: number): void {
    const used = this.#used + bytes;
    if (used > this.#bytesMax)
      throw this.#exceeded("The query needs", this.#bytesMax, "NORNICDB_QUERY_MEMORY_BYTES");
    if (used > this.#granted) {
      const { total, overloaded } = this.#limits ?? {};
      const more = Math.ceil((used - this.#granted) / GRANT_BYTES) * GRANT_BYTES;
      if (total?.reserve(more) === false)
        throw (
          overloaded?.() ??
          this.#exceeded(
            "The running queries together need",
            total.bytesMax,
            "NORNICDB_QUERY_MEMORY_TOTAL_BYTES",
          )
        );
      this.#granted += more;
    }
    this.#used = used;
  }

  shrink(bytes: number): void {
    this.#used -= bytes;
    if (this.#granted - this.#used > 8 * GRANT_BYTES)
      this.#giveBack(Math.max(1, Math.ceil(this.#used / GRANT_BYTES)));
  }

  /** Checks that a value of this size may be built. It is counted once something holds on to it. */
  check(bytes: number): void {
    this.allocated += 1;
    this.grow(bytes);
    this.#used -= bytes;
  }

  checkList(length: number): void {
    checkLength(length);
    if (length >= LARGE_LENGTH) this.check(8 * length);
  }

  checkValue(value: Value): void {
    const counted = new Set<object>();
    this.check(estimateBytes(value, (large) => counted.has(large) || !counted.add(large)));
  }

  checkConcatenation(left: Value, right: Value): void {
    const length = lengthOf(left) + lengthOf(right);
    if (length < LARGE_LENGTH) return;
    if (isList(left) || isList(right))
      this.checkList((isList(left) ? left.length : 1) + (isList(right) ? right.length : 1));
    else this.check(2 * length);
  }

  close(): void {
    this.#giveBack(1);
  }

  #exceeded(subject: string, bytesMax: number, setting: string): CypherError {
    const limit = `${Math.round((bytesMax / 2 ** 20) * 10) / 10} MiB`;
    const split = this.hasWrites ? "write in batches with CALL { … } IN TRANSACTIONS, " : "";
    const batches = this.openBatches > 0 ? `use ${SMALLER_BATCHES}, ` : split;
    const message = `${subject} more than ${limit} of memory: ${batches}filter or LIMIT earlier, collect less, or raise ${setting}`;
    return runtimeError("ArgumentError", "MemoryLimit", message);
  }

  #giveBack(grantsKept: number): void {
    this.#limits?.total.release(this.#granted - grantsKept * GRANT_BYTES);
    this.#granted = grantsKept * GRANT_BYTES;
  }
}

const lengthOf = (value: Value): number =>
  typeof value === "string" || isList(value) ? value.length : 0;

export const isLarge = (value: Value): boolean => lengthOf(value) >= LARGE_LENGTH;

/** The memory of one data structure, which is given back all at once. */
export class Reservation {
  readonly #tracker: MemoryTracker;
  #bytes = 0;
  /** Many rows may refer to one large value, which is counted once. */
  #counted: WeakSet<object> | undefined;
  #lastString = "";

  constructor(tracker: MemoryTracker) {
    this.#tracker = tracker;
  }

  get bytes(): number {
    return this.#bytes;
  }

  grow(bytes: number): void {
    this.#tracker.grow(bytes);
    this.#bytes += bytes;
  }

  /** Counts a value that becomes the `position`th item of a list. */
  addItem(value: Value, position: number): void {
    checkLength(position);
    this.grow(ITEM_BYTES + this.sizeOf(value));
  }

  sizeOf(value: Value): number {
    if (typeof value === "object") return estimateBytes(value, this.#isCounted);
    if (typeof value === "string" && value.length >= LARGE_LENGTH) {
      if (value === this.#lastString) return 0;
      this.#lastString = value;
    }
    return estimateBytes(value);
  }

  release(): void {
    if (this.#bytes === 0) return;
    this.#tracker.shrink(this.#bytes);
    this.#bytes = 0;
    this.#counted = undefined;
    this.#lastString = "";
  }

  readonly #isCounted = (large: object): boolean => {
    this.#counted ??= new WeakSet();
    return this.#counted.has(large) || !this.#counted.add(large);
  };
}

/**
 * Builds a list inside an expression. Its size is checked as it grows, but not held: an expression
 * that fails must leave nothing counted.
 */
export class ListBuilder {
  readonly #tracker: MemoryTracker;
  readonly #items: Value[] = [];
  #sizes: Reservation | undefined;
  #bytes = 0;

  constructor(tracker: MemoryTracker) {
    this.#tracker = tracker;
  }

  add(value: Value): void {
    checkLength(this.#items.push(value));
    if (typeof value === "object" || typeof value === "string") {
      this.#sizes ??= new Reservation(this.#tracker);
      this.#bytes += this.#sizes.sizeOf(value);
    }
    this.#bytes += ITEM_BYTES;
    if (this.#bytes > 8 * LARGE_LENGTH) this.#tracker.check(this.#bytes);
  }

  finish(): readonly Value[] {
    return this.#items;
  }
}

export function checkLength(length: number): void {
  if (length < ITEMS_MAX) return;
  const message = `A list or an intermediate result has more than ${ITEMS_MAX} items: process it in parts`;
  throw runtimeError("ArgumentError", "MemoryLimit", message);
}
