import { groupingKey, type Value } from "../../../storage/values/index.ts";
import { checkLength, type Reservation } from "./memory.ts";
import { Numbering } from "./numbering.ts";

const ENTRY_BYTES = 56;
/** Two numbers below this combine into one that is exact. There are never more groups. */
const PAIR_BASE = 2 ** 26;

/** Numbers the distinct combinations of values from 0, as DISTINCT and grouping tell them apart. */
export class GroupTable {
  /** The number of groups so far. */
  size = 0;
  readonly #memory: Reservation;
  /** For each column, the number of each of its values. */
  readonly #values: Numbering[] = [];
  /** For each column after the first, the number of each combination up to it. */
  readonly #prefixes: Numbering[] = [];

  constructor(width: number, memory: Reservation) {
    this.#memory = memory;
    for (let at = 0; at < width; at += 1) {
      this.#values.push(new Numbering());
      this.#prefixes.push(new Numbering());
    }
  }

  /** A new combination gets the number that `size` had before. */
  numberOf(values: readonly Value[]): number {
    let number = 0;
    for (let at = 0; at < values.length; at += 1) {
      const value = values[at] as Value;
      const own = this.#intern(
        this.#values[at] as Numbering,
        typeof value === "number" ? value : groupingKey(value),
      );
      number =
        at === 0 ? own : this.#intern(this.#prefixes[at] as Numbering, number * PAIR_BASE + own);
    }
    if (number === this.size) checkLength(++this.size);
    return number;
  }

  #intern(numbers: Numbering, key: ReturnType<typeof groupingKey>): number {
    const { size } = numbers;
    const number = numbers.numberOf(key);
    if (number === size) this.#memory.grow(ENTRY_BYTES + this.#memory.sizeOf(key));
    return number;
  }
}
