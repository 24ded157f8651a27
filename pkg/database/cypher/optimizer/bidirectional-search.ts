import type { Pipeline, Segment, Step } from "../planner/plan.ts";

/** Searches for one shortest path between two known nodes from both ends at once. */
export function bidirectionalSearch(pipeline: Pipeline): Pipeline {
  const steps = pipeline.steps.map((step): Step => {
    if (step.op !== "select-paths" || !step.isInto) return step;
    const { segments, unit, count, predicates, paths, excludesCycles } = step.selection;
    const { part } = segments[0] as Segment;
    const isOnePath = unit === "paths" && count.kind === "literal" && count.value === 1;
    if (!isOnePath || segments.length > 1 || predicates.length > 0 || part.kind !== "relationship")
      return step;
    // The path from a node to itself must be the empty one, or none.
    const min = part.range?.min;
    if (min !== 0 && !(min === 1 && excludesCycles)) return step;
    return {
      op: "shortest-path",
      relationship: part,
      paths,
      estimatedRows: step.estimatedRows ?? 1,
    };
  });
  return { ...pipeline, steps };
}
