import { isList } from "../../../../storage/values/index.ts";
import { wrongType } from "../../failures.ts";
import type { StepOf } from "../../planner/plan.ts";
import type { Compiler, Live } from "../compiler.ts";
import { drain, type Operator, ROW } from "../cursor.ts";
import { eagerly } from "../row-buffer.ts";

export function compileForeach(
  { list, items, body, at }: StepOf<"foreach">,
  c: Compiler,
  live: Live,
): Operator {
  const evaluate = c.expression(list);
  const cursorOf = c.local(c.pipeline(body));
  return eagerly(live, function* (run) {
    const value = evaluate(run.row, run);
    if (value !== null && !isList(value)) throw wrongType("List", value, at);
    run.row[items.slot] = value;
    cursorOf(run).open();
    yield* drain(cursorOf(run), () => true);
    yield ROW;
  });
}
