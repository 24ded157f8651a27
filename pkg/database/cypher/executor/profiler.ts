import type { Step } from "../planner/plan.ts";

/** Counts the rows and the reads of each step, for PROFILE. */
export class Profiler {
  readonly steps = new Map<Step, { rows: number; dbHits: number }>();
  readonly #reads: { readonly hits: number };
  /** The hits that have been assigned to a step. */
  #assigned = 0;

  constructor(reads: { readonly hits: number }) {
    this.#reads = reads;
  }

  /**
   * Runs a call of a step's cursor. Its hits exclude those of the cursors that it calls.
   * @param rowsOf - the rows that a result stands for
   */
  measure<T>(step: Step, next: () => T, rowsOf: (result: T) => number): T {
    const counts = this.steps.get(step) ?? { rows: 0, dbHits: 0 };
    this.steps.set(step, counts);
    const before = this.#reads.hits - this.#assigned;
    const signal = next();
    const own = this.#reads.hits - this.#assigned - before;
    this.#assigned += own;
    counts.dbHits += own;
    counts.rows += rowsOf(signal);
    return signal;
  }
}
