import type { Pipeline, Step, Variable } from "../planner/plan.js";
import { variablesIn } from "../planner/traversal.js";
import { isInfallible } from "./infallible.js";

/** Drops projections that nothing reads, such as named paths, and outputs that nothing needs. */
export function pruneVariables(pipeline: Pipeline): Pipeline {
  const used = new Set(pipeline.outputs.map(({ slot }) => slot));
  const isUsed = ({ slot }: Variable): boolean => used.has(slot);
  const steps: Step[] = [];
  for (const step of pipeline.steps.toReversed()) {
    const pruned = prune(step, isUsed);
    if (pruned.op === "projection" && pruned.assignments.length === 0) continue;
    steps.push(pruned);
    for (const slot of variablesIn(pruned).keys()) used.add(slot);
  }
  return { ...pipeline, steps: steps.reverse() };
}

function prune(step: Step, isUsed: (variable: Variable) => boolean): Step {
  switch (step.op) {
    case "projection":
      return {
        ...step,
        assignments: step.assignments.filter(
          ({ variable, value }) => isUsed(variable) || !isInfallible(value),
        ),
      };
    case "optional":
      return { ...step, body: { ...step.body, outputs: step.body.outputs.filter(isUsed) } };
    case "disjunction":
      return {
        ...step,
        parts: step.parts.map((part) => ({ ...part, outputs: part.outputs.filter(isUsed) })),
      };
    case "hash-join": {
      // A later step may exclude a relationship by its ends.
      const ends = step.build.steps.flatMap((own) =>
        own.op === "expand" && isUsed(own.relationship.edge)
          ? [own.relationship.from, own.relationship.to]
          : [],
      );
      const outputs = step.build.outputs.filter(
        (one) => isUsed(one) || ends.includes(one) || variablesIn(step.buildKeys).has(one.slot),
      );
      return { ...step, build: { ...step.build, outputs } };
    }
    default:
      return step;
  }
}
