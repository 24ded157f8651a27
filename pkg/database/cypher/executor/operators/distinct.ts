import type { Value } from "../../../../storage/values/index.ts";
import type { StepOf } from "../../planner/plan.ts";
import { END, type Operator, ROW } from "../cursor.ts";
import { GroupTable } from "../group-table.ts";
import { Reservation } from "../memory.ts";

export function compileDistinct({ keys }: StepOf<"distinct">): Operator {
  const slots = keys.map(({ slot }) => slot);
  return (input, run) => {
    const { row } = run;
    const memory = new Reservation(run.memory);
    const values: Value[] = slots.map(() => null);
    let seen: GroupTable | undefined;
    return {
      open() {
        memory.release();
        seen = undefined;
        input.open();
      },
      next() {
        seen ??= new GroupTable(slots.length, memory);
        for (;;) {
          const signal = input.next();
          if (signal === END) memory.release();
          if (signal !== ROW) return signal;
          for (let at = 0; at < slots.length; at += 1)
            values[at] = row[slots[at] as number] as Value;
          const { size } = seen;
          if (seen.numberOf(values) === size) return ROW;
        }
      },
    };
  };
}
