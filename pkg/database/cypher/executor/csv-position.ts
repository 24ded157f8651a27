/** Adds the line of the current LOAD CSV record to the errors of expressions. */

import { CypherError } from "../errors.ts";
import type { Step, StepOf } from "../planner/plan.ts";
import { END, type Operator } from "./cursor.ts";

type LoadCsv = StepOf<"load-csv">;

/** The LOAD CSV steps from whose records the input rows of each step derive, and the step itself. */
export function csvLoadsByStep(steps: readonly Step[]): readonly (readonly LoadCsv[])[] {
  let loads: readonly LoadCsv[] = [];
  return steps.map((step, at) => {
    if (steps[at - 1]?.op === "aggregation") loads = [];
    if (step.op === "load-csv") loads = [...loads, step];
    return loads;
  });
}

/** The slots that an operator must save with a buffered row, so that its position survives. */
export function positionSlots({ from, file, linenumber }: LoadCsv): number[] {
  const readsOneFile = from.kind === "literal" || from.kind === "parameter";
  return readsOneFile ? [linenumber.slot] : [linenumber.slot, file.slot];
}

/**
 * Wraps the operator of one step. It clears the line when the operator ends or fails, so that no
 * later operator attributes an error to a record that is not its current one.
 * @param step - undefined for steps that run on batches, which have no current row
 */
export function withCsvPosition(operator: Operator, load: LoadCsv, step?: Step): Operator {
  const { file, linenumber } = load;
  const hasCurrentRecord = step !== undefined && step !== load;
  return (input, run) => {
    const cursor = operator(input, run);
    const { row } = run;
    return {
      open: cursor.open,
      next() {
        try {
          const signal = cursor.next();
          if (signal === END) row[linenumber.slot] = null;
          return signal;
        } catch (error) {
          const line = row[linenumber.slot];
          row[linenumber.slot] = null;
          const isOfExpression = error instanceof CypherError && error.at !== undefined;
          if (isOfExpression && hasCurrentRecord && line !== null)
            error.addContext(`in the record at line ${line} of ${row[file.slot]}`);
          throw error;
        }
      },
    };
  };
}
