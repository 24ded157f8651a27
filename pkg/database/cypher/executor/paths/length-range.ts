import { repetitionsWithin } from "../../planner/length-limits.ts";
import type { LengthRange } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import { unlessFailing } from "../expressions/deferred-errors.ts";
import type { ExecutionState } from "../state.ts";

const SINGLE: LengthRange = { min: 1, max: 1 };

/** The range of a quantifier for the current row. Its maximum can be below its minimum. */
export function compileRange(
  range: LengthRange | undefined,
  c: Compiler,
): (run: ExecutionState) => LengthRange {
  if (range?.limits === undefined) return () => range ?? SINGLE;
  const maxima = range.limits.map((limit): ((run: ExecutionState) => number) => {
    const evaluate = c.expression(limit.bound);
    const maxOf = (run: ExecutionState): number => repetitionsWithin(limit, evaluate(run.row, run));
    // No predicate may be left that would report a missing parameter.
    if (limit.bound.kind === "parameter") return maxOf;
    return (run) => unlessFailing(() => maxOf(run)) ?? Infinity;
  });
  return (run) => ({
    min: range.min,
    max: Math.min(range.max, ...maxima.map((maxOf) => maxOf(run))),
  });
}
