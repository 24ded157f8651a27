import type { Expr, Pipeline, Step, StepOf } from "../planner/plan.ts";
import { contains, isVolatile, transform } from "../planner/traversal.ts";
import { isInfallible } from "./infallible.ts";

/** A filter evaluates its key a second time for the rows that pass. */
const isPlain = (key: Expr): boolean =>
  !isVolatile(key) && !contains(key, ({ kind }) => kind === "subquery");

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
  if (!isSafe || !isPlain(first)) return steps;
  return steps.with(at, { ...consumer, runtimeFilter: first });
}

/** Lets a hash join with few input rows build its table for only their keys. */
export function withBuildFilter(join: StepOf<"hash-join">): Pipeline {
  const { build, buildKeys, probeKeys, isReused } = join;
  const [key, second] = buildKeys;
  if (isReused || key === undefined || second !== undefined) return build;
  return isPlain(key) && probeKeys.every(isInfallible) ? { ...build, runtimeFilter: key } : build;
}
