import type { StepOf, Subquery, Variable } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { END, type Operator, PAUSE, perRow, ROW, type Signals } from "../cursor.ts";
import { eagerly } from "../row-buffer.ts";
import type { ExecutionState } from "../state.ts";

export function compileApply(step: StepOf<"apply">, c: Compiler, live: Live): Operator {
  const rowsOf = compileSubqueryRows(step, c);
  return step.writes ? eagerly(live, rowsOf) : perRow(rowsOf);
}

/** Runs a subquery for the statement's row. One without results leaves the row as it is. */
export function compileSubqueryRows(
  { body, results, isOptional }: Subquery,
  c: Compiler,
): (run: ExecutionState) => Signals {
  const cursorOf = c.local(c.pipeline(body));
  const copy = c.assign(
    results.map((variable, at) => ({ variable, value: body.outputs[at] as Variable })),
  );
  return function* (run) {
    const cursor = cursorOf(run);
    let isFound = false;
    cursor.open();
    for (let signal = cursor.next(); signal !== END; signal = cursor.next()) {
      if (signal === PAUSE) yield PAUSE;
      else if (results.length > 0) {
        isFound = true;
        copy(run.row, run);
        yield ROW;
      }
    }
    if (isFound || (results.length > 0 && !isOptional)) return;
    for (const { slot } of results) run.row[slot] = null;
    yield ROW;
  };
}
