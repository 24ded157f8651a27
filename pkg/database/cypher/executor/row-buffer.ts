import type { Value } from "../../../storage/values/index.ts";
import type { Variable } from "../planner/plan.ts";
import type { Live } from "./compiler.ts";
import { drain, generated, type Operator, PAUSE, ROW, type Signals } from "./cursor.ts";
import { Reservation } from "./memory.ts";
import type { ExecutionState } from "./state.ts";

/** Saved rows: the slots of some variables, in one flat list. Its memory is accounted for. */
export class RowBuffer {
  count = 0;
  readonly #slots: readonly number[];
  readonly #run: ExecutionState;
  readonly #memory: Reservation;
  #values: Value[] = [];

  constructor(variables: readonly Variable[], run: ExecutionState) {
    this.#slots = variables.map(({ slot }) => slot);
    this.#run = run;
    this.#memory = new Reservation(run.memory);
  }

  get bytes(): number {
    return this.#memory.bytes;
  }

  /** Saves the statement's row. */
  push(): void {
    const { row } = this.#run;
    for (const slot of this.#slots)
      this.#memory.addItem(row[slot] as Value, this.#values.push(row[slot] as Value));
    this.count += 1;
  }

  /** Makes a saved row the statement's row. */
  restore(index: number): void {
    const { row } = this.#run;
    const slots = this.#slots;
    for (let at = 0; at < slots.length; at += 1)
      row[slots[at] as number] = this.#values[index * slots.length + at] as Value;
  }

  /** Yields every saved row. */
  *replay(): Signals {
    for (let index = 0; index < this.count; index += 1) {
      if (this.#run.isDue()) yield PAUSE;
      this.restore(index);
      yield ROW;
    }
  }

  clear(): void {
    this.#values = [];
    this.count = 0;
    this.#memory.release();
  }
}

/**
 * An operator that writes. It reads all input before the first write, and writes for all rows before
 * it yields one. A clause thus sees neither its own effects nor those of a later clause.
 * @param write - runs for each row, and yields the resulting rows
 * @param onInput - called for each input row as it arrives, with their number
 */
export function eagerly(
  live: Live,
  write: (run: ExecutionState) => Signals,
  onInput?: (run: ExecutionState, rows: number) => void,
): Operator {
  const [before, after] = [live.before(), live.after()];
  return generated(function* (input, run) {
    const [rows, results] = [new RowBuffer(before, run), new RowBuffer(after, run)];
    try {
      yield* drain(input, () => {
        rows.push();
        onInput?.(run, rows.count);
      });
      for (let index = 0; index < rows.count; index += 1) {
        if (run.isDue()) yield PAUSE;
        rows.restore(index);
        for (const signal of write(run)) {
          if (signal === PAUSE) yield PAUSE;
          else results.push();
        }
      }
      rows.clear();
      yield* results.replay();
    } finally {
      rows.clear();
      results.clear();
    }
  });
}
