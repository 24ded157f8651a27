import { groupingKey, type Value } from "../../../storage/values/index.ts";
import type { Variable } from "../planner/plan.ts";
import type { Evaluate } from "./compiler.ts";
import { PAUSE, type Pauses } from "./cursor.ts";
import { isDeferrable } from "./expressions/deferred-errors.ts";
import { Reservation } from "./memory.ts";
import { KEY_BYTES } from "./operators/key-scan.ts";
import { RowBuffer } from "./row-buffer.ts";
import type { ExecutionState } from "./state.ts";

/** The two sides of one equality. */
export type JoinKey = Readonly<Record<"build" | "probe", Evaluate>>;

/**
 * The rows of a join's build side, by key. An equality that fails for some row is no longer hashed.
 * The filter after the join tests it, and raises the error only if a pair of rows gets that far.
 */
export class JoinTable {
  readonly rows: RowBuffer;
  /** The positions in `rows` of each key. */
  readonly positions = new Map<unknown, number[]>();
  isBuilt = false;
  /** An equality has been dropped, so `positions` needs a `rehash`. */
  isStale = false;
  keys: readonly JoinKey[];
  readonly #memory: Reservation;
  readonly #run: ExecutionState;

  constructor(variables: readonly Variable[], keys: readonly JoinKey[], run: ExecutionState) {
    this.rows = new RowBuffer(variables, run);
    this.keys = keys;
    this.#memory = new Reservation(run.memory);
    this.#run = run;
  }

  /** The key of the statement's row. It is null if one of its values is, and then equals no other. */
  keyOf(side: keyof JoinKey): ReturnType<typeof groupingKey> {
    const { keys } = this;
    const run = this.#run;
    let at = 0;
    try {
      if (keys.length === 1) return groupingKey((keys[0] as JoinKey)[side](run.row, run));
      const values: Value[] = [];
      for (; at < keys.length; at += 1) values.push((keys[at] as JoinKey)[side](run.row, run));
      return values.includes(null) ? null : groupingKey(values);
    } catch (error) {
      if (!isDeferrable(error)) throw error;
      this.keys = keys.toSpliced(at, 1);
      this.isStale = true;
      return this.keyOf(side);
    }
  }

  /** Adds the statement's row. */
  add(): void {
    if (this.#hash(this.rows.count)) this.rows.push();
  }

  *rehash(): Pauses {
    this.isStale = false;
    this.positions.clear();
    this.#memory.release();
    for (let position = 0; position < this.rows.count; position += 1) {
      if (this.#run.isDue()) yield PAUSE;
      this.rows.restore(position);
      this.#hash(position);
    }
  }

  clear(): void {
    this.isBuilt = false;
    this.positions.clear();
    this.rows.clear();
    this.#memory.release();
  }

  /** @returns false if the row can match no other */
  #hash(position: number): boolean {
    const key = this.keyOf("build");
    if (key === null) return false;
    const known = this.positions.get(key);
    this.#memory.grow(known === undefined ? 3 * KEY_BYTES + this.#memory.sizeOf(key) : 16);
    if (known === undefined) this.positions.set(key, [position]);
    else known.push(position);
    return true;
  }
}
