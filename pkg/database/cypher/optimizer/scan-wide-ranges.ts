import { canFail, tested } from "../planner/lenient-steps.ts";
import type { Expr, Seek, Step } from "../planner/plan.ts";
import { seeksOf } from "../planner/seeks.ts";
import { transform } from "../planner/traversal.ts";
import { ANY } from "../types.ts";

/** Stands for a sought value, which the index lookup has computed without an error. */
const COMPUTED: Expr = { kind: "parameter", name: "", type: ANY, at: 0 };

/**
 * Lets an index lookup scan its label instead, if it turns out to select much of it. The sought
 * predicates are then tested first, so that no other one fails on an entity that they exclude.
 */
export function scanWideRanges(run: readonly Step[]): readonly Step[] {
  const steps = [...run];
  for (const [at, step] of run.entries()) {
    const filter = run[at + 1];
    if ((step.op !== "index-range" && step.op !== "index-seek") || filter?.op !== "filter")
      continue;
    const seeks =
      step.op === "index-seek"
        ? step.seeks.map(({ seek }) => seek)
        : [...step.range.equal, ...step.range.bounds];
    const { predicates } = filter;
    const guards = seeks.map((seek) => predicates.find((one) => enforces(one, seek, seeks)));
    if (guards.includes(undefined)) continue;
    steps[at] = { ...step, mayScan: true };
    if (predicates.some(canFail))
      steps[at + 1] = {
        ...filter,
        predicates: [...new Set([...(guards as Expr[]), ...predicates])],
      };
  }
  return steps;
}

/** Whether a predicate is the origin of a seek, and cannot fail once the sought values are known. */
function enforces(predicate: Expr, seek: Seek, seeks: readonly Seek[]): boolean {
  const { all, common } = seeksOf(tested(predicate));
  const isOrigin = [...all, ...common].some(
    ({ target, key, value }) => target === seek.target && key === seek.key && value === seek.value,
  );
  const isSought = (part: object): boolean => seeks.some(({ value }) => value === part);
  return (
    isOrigin && !canFail(transform(predicate, (part) => (isSought(part) ? COMPUTED : undefined)))
  );
}
