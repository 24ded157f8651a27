import type { Expr, Step } from "../planner/plan.js";
import { isVolatile, transform } from "../planner/traversal.js";
import { isInfallible } from "./infallible.js";

/**
 * Lets a top-k sort or a hash join tell the batches before it which values of its first key it would
 * discard. Those rows then skip the projections too, so none of these may be able to fail.
 * @param steps - those that follow the batches
 * @returns the same list if the rule does not apply
 */
export function withRuntimeFilter(steps: readonly Step[]): readonly Step[] {
  const at = steps.findIndex(({ op }) => op !== "projection");
  const consumer = steps[at];
  if (consumer?.op !== "hash-join" && !(consumer?.op === "sort" && consumer.top)) return steps;
  const keys =
    consumer.op === "sort" ? consumer.keys.map(({ value }) => value) : consumer.probeKeys;
  if (consumer.op === "hash-join" && keys.length > 1) return steps;
  const values = new Map<number, Expr>();
  const resolved = (expression: Expr): Expr =>
    transform(expression, (part) => (part.kind === "variable" ? values.get(part.slot) : undefined));
  const skipped: Expr[] = [];
  for (const step of steps.slice(0, at)) {
    for (const { variable, value } of step.op === "projection" ? step.assignments : []) {
      values.set(variable.slot, resolved(value));
      skipped.push(values.get(variable.slot) as Expr);
    }
  }
  const [first, ...others] = keys.map(resolved) as [Expr, ...Expr[]];
  const isSafe = [...skipped, ...others].every((one) => one === first || isInfallible(one));
  if (!isSafe || isVolatile(first)) return steps;
  return steps.with(at, { ...consumer, runtimeFilter: first });
}
