import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { type Operator, ROW } from "../cursor.ts";

export function compileFilter({ predicates }: StepOf<"filter">, c: Compiler): Operator {
  const test = c.test(predicates);
  return (input, run) => {
    const { row } = run;
    return {
      open: input.open,
      next() {
        for (;;) {
          const signal = input.next();
          if (signal !== ROW || test(row, run)) return signal;
        }
      },
    };
  };
}
