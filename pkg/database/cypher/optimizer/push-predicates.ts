import type { Expr, Pipeline, Step, Variable } from "../planner/plan.ts";
import { isVolatile, transform, variablesIn } from "../planner/traversal.ts";
import { isInfallibleTest } from "./infallible.ts";

/** Moves a predicate into the earlier MATCH that binds its variables, where an index can answer it. */
export function pushPredicates(pipeline: Pipeline): Pipeline {
  const steps: Step[] = [];
  for (const step of pipeline.steps) {
    if (step.op !== "filter" || isVolatile(step)) {
      steps.push(step);
      continue;
    }
    const predicates = step.predicates.filter(
      (predicate) => !isInfallibleTest(predicate) || !pushInto(steps, predicate),
    );
    if (predicates.length > 0) steps.push({ op: "filter", predicates });
  }
  return { ...pipeline, steps };
}

function pushInto(steps: Step[], given: Expr): boolean {
  let predicate = given;
  for (let at = steps.length - 1; at >= 0; at -= 1) {
    const step = steps[at] as Step;
    const uses = (variables: readonly Variable[]): boolean =>
      variables.some(({ slot }) => variablesIn(predicate).has(slot));
    if (isVolatile(step)) return false;
    if (step.op === "match" && uses(step.pattern.binds)) {
      const { pattern } = step;
      steps[at] = {
        op: "match",
        pattern: { ...pattern, predicates: [...pattern.predicates, predicate] },
      };
      return true;
    }
    if (step.op === "projection") {
      const definitionOf = (part: Expr | Pipeline): Expr | undefined =>
        step.assignments.find(({ variable }) => variable === part)?.value;
      predicate = transform(predicate, definitionOf);
      if (!isInfallibleTest(predicate)) return false;
    } else if (step.op === "optional" || step.op === "unwind") {
      if (uses(step.op === "unwind" ? [step.variable] : step.body.outputs)) return false;
    } else if (step.op !== "match" && step.op !== "filter" && step.op !== "sort") return false;
  }
  return false;
}
