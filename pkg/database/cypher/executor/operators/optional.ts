import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { END, flatMap, type Operator, ROW } from "../cursor.ts";

export function compileOptional({ body }: StepOf<"optional">, c: Compiler): Operator {
  const create = c.pipeline(body);
  return (input, run) => {
    const cursor = create(run);
    let state: "empty" | "found" | "done" = "done";
    const start = (): boolean => {
      cursor.open();
      state = "empty";
      return true;
    };
    return flatMap(input, start, () => {
      if (state === "done") return END;
      const signal = cursor.next();
      if (signal === ROW) state = "found";
      if (signal !== END || state === "found") return signal;
      for (const { slot } of body.outputs) run.row[slot] = null;
      state = "done";
      return ROW;
    });
  };
}
