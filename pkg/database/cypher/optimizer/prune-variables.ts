import type { Pipeline, Step, Variable } from "../planner/plan.ts";
import { lastUses, variablesIn } from "../planner/traversal.ts";
import { isInfallible } from "./infallible.ts";

/** Drops the named paths that nothing reads, so that they do not restrict the planner. */
export function pruneUnusedPaths(pipeline: Pipeline): Pipeline {
  if (!pipeline.steps.some((step) => step.op === "match" && step.pattern.paths.length > 0))
    return pipeline;
  const lastUse = lastUses(pipeline);
  const steps = pipeline.steps.map((step, at): Step => {
    if (step.op !== "match") return step;
    const { pattern } = step;
    const inside = variablesIn([pattern.connections, pattern.predicates]);
    const unused = pattern.paths
      .map(({ variable }) => variable.slot)
      .filter((slot) => !inside.has(slot) && lastUse.get(slot) === at);
    const paths = pattern.paths.filter(({ variable }) => !unused.includes(variable.slot));
    const binds = pattern.binds.filter(({ slot }) => !unused.includes(slot));
    return { ...step, pattern: { ...pattern, paths, binds } };
  });
  return { ...pipeline, steps };
}

/** Drops projections that nothing reads, and outputs that nothing needs. */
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
    case "disjunction": {
      const ends = step.parts.flatMap((part) => usedEnds(part, isUsed));
      const isKept = (one: Variable): boolean => isUsed(one) || ends.includes(one);
      return {
        ...step,
        parts: step.parts.map((part) => ({ ...part, outputs: part.outputs.filter(isKept) })),
      };
    }
    case "hash-join": {
      const ends = usedEnds(step.build, isUsed);
      const outputs = step.build.outputs.filter(
        (one) => isUsed(one) || ends.includes(one) || variablesIn(step.buildKeys).has(one.slot),
      );
      return { ...step, build: { ...step.build, outputs } };
    }
    default:
      return step;
  }
}

/** A later step may exclude a relationship by its ends. */
function usedEnds({ steps }: Pipeline, isUsed: (variable: Variable) => boolean): Variable[] {
  return steps.flatMap((own) =>
    own.op === "expand" && isUsed(own.relationship.edge)
      ? [own.relationship.from, own.relationship.to]
      : [],
  );
}
