import type { Step, StepOf } from "../planner/plan.ts";

/**
 * Joins an expansion with the one that closes a cycle at its new node. Their adjacency lists are then
 * intersected, and a filter between them sees only the common neighbors.
 */
export function intersectLists(given: readonly Step[]): readonly Step[] {
  const steps: Step[] = [];
  for (const step of given) {
    const at = steps.findLastIndex(({ op }) => op !== "filter");
    const first = steps[at];
    const isPair = first?.op === "expand" && step.op === "expand" && !first.isInto && step.isInto;
    const joined = isPair ? intersection(first, step) : undefined;
    if (joined === undefined) {
      steps.push(step);
      continue;
    }
    const { estimatedRows = 1 } = step;
    const filters = steps.splice(at).slice(1);
    steps.push(...[joined, ...filters].map((one) => ({ ...one, estimatedRows })));
  }
  return steps;
}

function intersection(first: StepOf<"expand">, closing: StepOf<"expand">): Step | undefined {
  const { slot } = first.isForward ? first.relationship.to : first.relationship.from;
  const { from, to } = closing.relationship;
  if ((from.slot === slot) === (to.slot === slot)) return undefined;
  return {
    op: "intersect",
    first: { relationship: first.relationship, isForward: first.isForward },
    second: { relationship: closing.relationship, isForward: to.slot === slot },
  };
}
