import type { Pipeline, Step } from "../planner/plan.ts";

/** Lets a sort keep only the rows that the following limit passes. */
export function topK(pipeline: Pipeline): Pipeline {
  const steps = pipeline.steps.map((step, at): Step => {
    const next = pipeline.steps[at + 1];
    if (step.op !== "sort" || next?.op !== "limit" || next.limit === undefined) return step;
    return { ...step, top: next.skip === undefined ? [next.limit] : [next.skip, next.limit] };
  });
  return { ...pipeline, steps };
}
