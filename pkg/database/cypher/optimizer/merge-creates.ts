import type { Assignment, Creation, Pipeline, Step } from "../planner/plan.ts";
import { contains } from "../planner/traversal.ts";

/**
 * Joins consecutive CREATE clauses, of which a script may have thousands. A clause that reads the
 * graph must see all rows of the one before, and stays separate.
 */
export function mergeCreates(pipeline: Pipeline): Pipeline {
  const steps: Step[] = [];
  let open: { op: "create"; entities: Creation[]; paths: Assignment[] } | undefined;
  for (const step of pipeline.steps) {
    if (step.op !== "create") {
      steps.push(step);
      open = undefined;
      continue;
    }
    if (
      open === undefined ||
      open.paths.length > 0 ||
      contains(step, ({ kind }) => kind === "subquery")
    ) {
      open = { op: "create", entities: [], paths: [] };
      steps.push(open);
    }
    for (const entity of step.entities) open.entities.push(entity);
    open.paths.push(...step.paths);
    if (contains(step, ({ kind }) => kind === "subquery")) open = undefined;
  }
  return { ...pipeline, steps };
}
