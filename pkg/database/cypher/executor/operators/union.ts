import type { StepOf, Variable } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { type Cursor, END, flatMap, type Operator, ROW } from "../cursor.ts";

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
  return (input, run) => {
    let at = 0;
    let cursor: Cursor | undefined;
    const openBranch = (number: number): boolean => {
      at = number;
      cursor = branches[at]?.cursorOf(run);
      cursor?.open();
      return cursor !== undefined;
    };
    return flatMap(
      input,
      () => openBranch(0),
      () => {
        for (;;) {
          const signal = (cursor as Cursor).next();
          if (signal === ROW && results.length > 0) branches[at]?.copy(run.row, run);
          if (signal !== END || !openBranch(at + 1)) return signal;
        }
      },
    );
  };
}
