import type { Assignment, Pipeline, Step } from "../planner/plan.ts";
import { isVolatile, slotsIn } from "../planner/traversal.ts";

/** Computes the values that a top-k sort does not need after its limit, for only the rows that pass. */
export function deferProjection({ steps: given, ...pipeline }: Pipeline): Pipeline {
  const steps: Step[] = [];
  for (const step of given) {
    const sort = steps.at(-1);
    const isTop = step.op === "limit" && !step.isExhaustive && sort?.op === "sort" && sort.top;
    const assignments = isTop ? takeUnneeded(steps) : [];
    steps.push(step);
    if (assignments.length > 0) steps.push({ op: "projection", assignments });
  }
  return { ...pipeline, steps };
}

/** Removes from the steps before a final sort the assignments that neither they nor the sort read. */
function takeUnneeded(steps: Step[]): Assignment[] {
  const needed = new Set(slotsIn(steps.at(-1) as Step));
  const taken: Assignment[] = [];
  for (let at = steps.length - 2; at >= 0; at -= 1) {
    const step = steps[at] as Step;
    if (step.op !== "projection" && step.op !== "filter") break;
    let kept = step;
    if (step.op === "projection") {
      const assignments = step.assignments.filter(
        ({ variable, value }) => needed.has(variable.slot) || isVolatile(value),
      );
      taken.unshift(...step.assignments.filter((one) => !assignments.includes(one)));
      kept = { ...step, assignments };
      steps.splice(at, 1, ...(assignments.length > 0 ? [kept] : []));
    }
    for (const slot of slotsIn(kept)) needed.add(slot);
  }
  return taken;
}
