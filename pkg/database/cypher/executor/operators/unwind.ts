import { isList, type Value } from "../../../../storage/values/index.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { END, flatMap, type Operator, PAUSE, ROW } from "../cursor.ts";
import { Reservation } from "../memory.ts";

export function compileUnwind(
  { variable: { slot }, list }: StepOf<"unwind">,
  c: Compiler,
): Operator {
  const evaluate = c.expression(list);
  return (input, run) => {
    const { row, memory } = run;
    const held = new Reservation(memory);
    let items: readonly Value[] = [];
    let at = 0;
    const start = (): boolean => {
      held.release();
      const before = memory.allocated;
      const value = evaluate(row, run);
      if (memory.allocated !== before) held.grow(held.sizeOf(value));
      items = isList(value) ? value : [value];
      at = 0;
      return value !== null;
    };
    return flatMap(input, start, () => {
      if (at === items.length) {
        held.release();
        return END;
      }
      if (run.isDue()) return PAUSE;
      row[slot] = items[at++] as Value;
      return ROW;
    });
  };
}
