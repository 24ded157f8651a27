import { type Expr, type Pipeline, REVERSED } from "../planner/plan.ts";
import { transform } from "../planner/traversal.ts";

/** Replaces `COUNT { (n)-[:TYPE]->() }` by the lengths of the node's adjacency lists. */
export function countDegree(pipeline: Pipeline): Pipeline {
  const replace = (part: Expr | Pipeline): Expr | undefined => {
    if (part.kind !== "subquery" || part.form !== "count") return undefined;
    const [step, more] = part.pipeline.steps;
    if (step?.op !== "expand" || step.isInto || more !== undefined) return undefined;
    const { from, to, direction, types } = step.relationship;
    const [node, own] = step.isForward ? [from, direction] : [to, REVERSED[direction]];
    return { kind: "degree", node, direction: own, types, type: part.type, at: part.at };
  };
  return { ...pipeline, steps: transform(pipeline.steps, replace) };
}
