import type { StepOf, Variable } from "../../planner/plan.js";
import type { Compiler } from "../compiler.js";
import { END, type Operator, perRow, ROW } from "../cursor.js";

export function compileUnion(
  { parts, results }: Omit<StepOf<"union">, "op">,
  c: Compiler,
): Operator {
  const branches = parts.map((part) => ({
    cursorOf: c.local(c.pipeline(part)),
    copy: c.assign(
      results.map((variable, at) => ({ variable, value: part.outputs[at] as Variable })),
    ),
  }));
  return perRow(function* (run) {
    for (const { cursorOf, copy } of branches) {
      const cursor = cursorOf(run);
      cursor.open();
      for (let signal = cursor.next(); signal !== END; signal = cursor.next()) {
        if (signal === ROW) copy(run.row, run);
        yield signal;
      }
    }
  });
}
