import type { Value } from "../../../../storage/values/index.ts";
import type { ExecutionState, Row } from "../state.ts";

const ROWS_MIN = 16;
const ROWS_MAX = 512;

/** One value for each row of a batch. What follows the batch's last row is stale. */
export type Vector = Value[];

/** The null gives all vectors one elements kind in V8, so that the loops over them stay monomorphic. */
export const newVector = (): Vector => [null];

/** Batches that are not empty, and undefined for a pause. A consumer may change a batch. */
export type Batches = Generator<Batch | undefined, void, void>;

export type Stage = (input: Batches, run: ExecutionState) => Batches;

/** Some rows, as a vector for each variable. Its producer reuses it for the next rows. */
export class Batch {
  size = 0;
  readonly slots: readonly number[];
  readonly vectors: readonly Vector[];
  /** If defined, how many equal rows each row stands for. */
  weights: number[] | undefined;

  constructor(slots: readonly number[]) {
    this.slots = slots;
    this.vectors = slots.map(newVector);
  }

  vector(slot: number): Vector {
    return this.vectors[this.slots.indexOf(slot)] as Vector;
  }

  /** Makes one of the rows the statement's row. */
  load(at: number, row: Row): void {
    const { slots, vectors } = this;
    for (let column = 0; column < slots.length; column += 1)
      row[slots[column] as number] = (vectors[column] as Vector)[at] as Value;
  }

  /** Keeps the rows at the first `count` of some ascending positions. */
  keep(positions: readonly number[], count: number): void {
    if (count === this.size) return;
    for (const vector of this.vectors) copyAt(vector, positions, vector, 0, count);
    this.size = count;
  }
}

/** Sets a range of `into` to the values that the same range of `positions` selects. */
export function copyAt(
  values: Vector,
  positions: readonly number[],
  into: Vector,
  from: number,
  to: number,
): void {
  for (let at = from; at < to; at += 1) into[at] = values[positions[at] as number] as Value;
}

/**
 * Chooses the size of a producer's batches. They stay small while records come from the store, so
 * that a record is still remembered when the next of its properties is read.
 */
export class BatchSize {
  rows = ROWS_MIN;
  readonly #run: ExecutionState;
  #loads: number;

  constructor(run: ExecutionState) {
    this.#run = run;
    this.#loads = run.graph.loads;
  }

  /** Call when a batch has been consumed. */
  adapt(): void {
    const { loads } = this.#run.graph;
    const isCached = 8 * (loads - this.#loads) <= this.rows;
    this.rows = isCached ? Math.min(ROWS_MAX, 4 * this.rows) : ROWS_MIN;
    this.#loads = loads;
  }
}
