import { listLength } from "../planner/cost-model.ts";
import { type PatternPlan, planPattern } from "../planner/join-order.ts";
import type { PlanningContext } from "../planner/partial-plan.ts";
import type { Pattern, Step } from "../planner/plan.ts";
import { isVolatile, slotsIn } from "../planner/traversal.ts";
import { isInfallible } from "./infallible.ts";
import { canMerge, merged } from "./merge-matches.ts";

/**
 * Turns `MATCH a UNWIND list AS x MATCH b` into `UNWIND list AS x MATCH a, b` if that is cheaper,
 * because the planner can then start at what `x` selects.
 * @param first - the plan of the MATCH at that position
 */
export function withUnwindFirst(
  steps: readonly Step[],
  at: number,
  first: PatternPlan,
  context: PlanningContext,
): { readonly unwind: Step; readonly pattern: Pattern } | undefined {
  const [before, unwind, after] = steps.slice(at, at + 3);
  if (before?.op !== "match" || unwind?.op !== "unwind" || after?.op !== "match") return undefined;
  const bound = before.pattern.binds.map(({ slot }) => slot);
  const isIndependent =
    isInfallible(unwind.list) && !slotsIn(unwind.list).some((slot) => bound.includes(slot));
  if (!isIndependent || isVolatile(after) || !canMerge(before.pattern, after.pattern))
    return undefined;
  const costOf = (pattern: Pattern, rows: number, slots: readonly number[]): number => {
    const varying = new Set([...context.varying, unwind.variable.slot, ...slots]);
    return planPattern(pattern, { ...context, rows: rows * listLength(unwind.list), varying }).cost;
  };
  const pattern = merged(before.pattern, after.pattern);
  const asWritten = first.cost + costOf(after.pattern, Math.max(1, first.rows), bound);
  return costOf(pattern, context.rows, []) < asWritten ? { unwind, pattern } : undefined;
}
