import type { Random } from "../../../runtime/index.ts";

/** Generated ids are decimals of 16 digits below 2^52: strings and numbers have the same order. */
export const ID_FIRST = 10 ** 15;
export const ID_END = 2 ** 52 - 1;
/** The ids reserved for one statement, ten times as many as one transaction can create. */
export const RANGE_IDS = 2 ** 20;
const BLOCK_IDS = RANGE_IDS * 2 ** 16;
const HALF_BITS = 26;

/**
 * Gives each statement its own range of ids. Ranges rise within a block, so that consecutive
 * statements append to the id index. Each block starts at random, because a counter or a clock would
 * repeat ids in another region or after a restore.
 */
export class IdBlocks {
  readonly #random: Random;
  #next = 0;
  #end = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** @returns the first of `RANGE_IDS` ids */
  nextRange(): number {
    if (this.#next === this.#end) {
      const half = 2 ** HALF_BITS;
      const fraction = (this.#random.below(half) * half + this.#random.below(half)) / half ** 2;
      this.#next = ID_FIRST + Math.floor(fraction * (ID_END - BLOCK_IDS - ID_FIRST));
      this.#end = this.#next + BLOCK_IDS;
    }
    this.#next += RANGE_IDS;
    return this.#next - RANGE_IDS;
  }
}
