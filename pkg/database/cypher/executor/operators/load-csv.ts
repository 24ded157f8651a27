import { runtimeError } from "../../errors.ts";
import { wrongType } from "../../failures.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { type Operator, PAUSE, perRow, ROW } from "../cursor.ts";

export function compileLoadCsv(step: StepOf<"load-csv">, c: Compiler): Operator {
  const { hasHeaders: headers, separator, variable, at } = step;
  const from = c.expression(step.from);
  return perRow(function* (run) {
    const { row, context } = run;
    if (context.readCsv === undefined) {
      const message =
        "LOAD CSV is not available here: pass the rows as a parameter and UNWIND them";
      throw runtimeError("ArgumentError", "ExternalResourceFailed", message, at);
    }
    const url = from(row, run);
    if (typeof url !== "string") throw wrongType("String", url, at);
    const onRecord = (file: string, line: number): void => {
      row[step.file.slot] = file;
      row[step.linenumber.slot] = line;
    };
    for (const record of context.readCsv(url, { headers, separator, onRecord })) {
      if (run.isDue()) yield PAUSE;
      row[variable.slot] = record;
      yield ROW;
    }
  });
}
