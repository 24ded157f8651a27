import type { StepOf } from "../../planner/plan.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { type Operator, ROW } from "../cursor.ts";
import { Reservation } from "../memory.ts";

export function compileProjection({ assignments }: StepOf<"projection">, c: Compiler): Operator {
  const slots = assignments.map(({ variable }) => variable.slot);
  const values = assignments.map(({ value }) => c.expression(value));
  return (input, run) => {
    const { row, memory } = run;
    /** The large values that were built for the current row. */
    let held: Reservation | undefined;
    return {
      open: input.open,
      next() {
        held?.release();
        const signal = input.next();
        if (signal !== ROW) return signal;
        for (let at = 0; at < slots.length; at += 1) {
          const before = memory.allocated;
          const value = (values[at] as Evaluate)(row, run);
          row[slots[at] as number] = value;
          if (memory.allocated === before) continue;
          held ??= new Reservation(memory);
          held.grow(held.sizeOf(value));
        }
        return ROW;
      },
    };
  };
}
