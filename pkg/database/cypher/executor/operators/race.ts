import type { Value } from "../../../../storage/values/index.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { END, type Operator, PAUSE, perRow, ROW } from "../cursor.ts";

/** The rows that the steps of one plan produce in a turn, per share. */
const TURN_ROWS = 48;

/**
 * Runs equivalent plans in turns, and yields the rows of the first that produces one. Turns are
 * counted in rows, so that the winner does not depend on the cache.
 */
export function compileRace({ parts, shares }: StepOf<"race">, c: Compiler): Operator {
  const turnOf = c.local(() => ({ rowsLeft: 0 }));
  const metered: Operator = (input, run) => {
    const turn = turnOf(run);
    /** The row that ended the last turn has not been passed on. */
    let isHeld = false;
    return {
      open() {
        isHeld = false;
        input.open();
      },
      next() {
        const signal = isHeld ? ROW : input.next();
        isHeld = signal === ROW && --turn.rowsLeft < 0;
        return isHeld ? PAUSE : signal;
      },
    };
  };
  const cursorsOf = parts.map((part) => c.local(c.pipeline(part, metered)));
  return perRow(function* (run) {
    const { row } = run;
    const turn = turnOf(run);
    // The plans write the same slots, so each has its own copy of the row between its turns.
    const runners = cursorsOf.map((cursorOf) => ({ cursor: cursorOf(run), saved: [...row] }));
    for (const { cursor } of runners) cursor.open();
    for (let at = 0; ; at = (at + 1) % runners.length) {
      const runner = runners[at] as (typeof runners)[number];
      for (let slot = 0; slot < row.length; slot += 1) row[slot] = runner.saved[slot] as Value;
      turn.rowsLeft = TURN_ROWS * (shares[at] as number);
      let signal = runner.cursor.next();
      for (; signal === PAUSE && turn.rowsLeft >= 0; signal = runner.cursor.next()) yield PAUSE;
      if (signal !== PAUSE) {
        turn.rowsLeft = Infinity;
        // Opening a cursor releases what it has buffered.
        for (const other of runners) if (other !== runner) other.cursor.open();
        for (; signal !== END; signal = runner.cursor.next()) yield signal;
        return;
      }
      runner.saved = [...row];
    }
  });
}
