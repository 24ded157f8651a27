import type { Budget } from "./budget.ts";

/** Documents with their scores, in key order. */
export class Matches {
  readonly keys: Float64Array;
  readonly scores: Float64Array;
  length = 0;

  constructor(capacity: number, budget: Budget) {
    budget.grow(16 * capacity);
    this.keys = new Float64Array(capacity);
    this.scores = new Float64Array(capacity);
  }

  get bytes(): number {
    return 16 * this.keys.length;
  }

  add(key: number, score: number): void {
    this.keys[this.length] = key;
    this.scores[this.length++] = score;
  }
}

/** Which documents a merge keeps: those in only the left operand, in both, or in only the right. */
export interface Join {
  readonly left: boolean;
  readonly both: boolean;
  readonly right: boolean;
}

export const UNION: Join = { left: true, both: true, right: true };
export const INTERSECTION: Join = { left: false, both: true, right: false };
export const OPTIONAL: Join = { left: true, both: true, right: false };
export const DIFFERENCE: Join = { left: true, both: false, right: false };

/** A document in both operands gets the sum of its scores. */
export function merge(left: Matches, right: Matches, join: Join, budget: Budget): Matches {
  if (right.length === 0 && join.left) return left;
  if (left.length === 0 && join.right) return right;
  const merged = new Matches(left.length + (join.right ? right.length : 0), budget);
  for (let i = 0, j = 0; i < left.length || j < right.length;) {
    const one = i < left.length ? (left.keys[i] as number) : Infinity;
    const other = j < right.length ? (right.keys[j] as number) : Infinity;
    const score =
      (one <= other ? (left.scores[i++] as number) : 0) +
      (other <= one ? (right.scores[j++] as number) : 0);
    if (one === other ? join.both : one < other ? join.left : join.right)
      merged.add(Math.min(one, other), score);
  }
  return merged;
}

/** Collects keys in any order. Duplicates are removed whenever the buffer is full. */
export class KeyCollector {
  readonly #budget: Budget;
  #keys = new Float64Array(0);
  #length = 0;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  add(keys: readonly number[]): void {
    if (this.#length + keys.length > this.#keys.length) {
      this.#compact();
      const capacity = 2 * (this.#length + keys.length);
      if (capacity > this.#keys.length) {
        this.#budget.grow(8 * (capacity - this.#keys.length));
        const larger = new Float64Array(capacity);
        larger.set(this.#keys);
        this.#keys = larger;
      }
    }
    this.#keys.set(keys, this.#length);
    this.#length += keys.length;
  }

  toMatches(score: number): Matches {
    this.#compact();
    const matches = new Matches(this.#length, this.#budget);
    for (const key of this.#keys.subarray(0, this.#length)) matches.add(key, score);
    return matches;
  }

  #compact(): void {
    const keys = this.#keys.subarray(0, this.#length).sort();
    let kept = 0;
    for (const key of keys) if (kept === 0 || key !== keys[kept - 1]) keys[kept++] = key;
    this.#length = kept;
  }
}
