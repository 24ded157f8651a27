import { groupingKey, type Value } from "../../values/index.js";
import type { Reservation } from "./memory.js";

const ENTRY_BYTES = 56;
/** Two numbers below this combine into one that is exact. A Map has fewer entries. */
const PAIR_BASE = 2 ** 26;

/** Numbers the distinct combinations of values from 0, as DISTINCT and grouping tell them apart. */
export class GroupTable {
  /** The number of groups so far. */
  size = 0;
  readonly #memory: Reservation;
  /** For each column, the number of each of its values. */
  readonly #values: Map<unknown, number>[] = [];
  /** For each column after the first, the number of each combination up to it. */
  readonly #prefixes: Map<number, number>[] = [];

  constructor(width: number, memory: Reservation) {
    this.#memory = memory;
    for (let at = 0; at < width; at += 1) {
      this.#values.push(new Map());
      this.#prefixes.push(new Map());
    }
  }

  /** A new combination gets the number that `size` had before. */
  numberOf(values: readonly Value[]): number {
    let number = 0;
    for (let at = 0; at < values.length; at += 1) {
      const value = values[at] as Value;
      const own = this.#intern(
        this.#values[at] as Map<unknown, number>,
        typeof value === "number" ? value : groupingKey(value),
      );
      number =
        at === 0
          ? own
          : this.#intern(this.#prefixes[at] as Map<number, number>, number * PAIR_BASE + own);
    }
    if (number === this.size) this.size += 1;
    return number;
  }

  #intern(numbers: Map<unknown, number>, key: ReturnType<typeof groupingKey>): number {
    let number = numbers.get(key);
    if (number === undefined) {
      this.#memory.grow(ENTRY_BYTES + this.#memory.sizeOf(key));
      number = numbers.size;
      numbers.set(key, number);
    }
    return number;
  }
}
