import type { Connection, Pattern, Pipeline, Step } from "../planner/plan.ts";
import { isVolatile } from "../planner/traversal.ts";
import { isInfallibleTest } from "./infallible.ts";

/** The planner's effort grows quickly with the size of a pattern. */
const NODES_MAX = 12;

/** Joins consecutive MATCH clauses into one pattern, so that the planner can start at either. */
export function mergeMatches(pipeline: Pipeline): Pipeline {
  const steps: Step[] = [];
  for (const step of pipeline.steps) {
    const last = steps.at(-1);
    if (last?.op === "match" && step.op === "match" && canMerge(last.pattern, step.pattern))
      steps[steps.length - 1] = { op: "match", pattern: merged(last.pattern, step.pattern) };
    else steps.push(step);
  }
  return { ...pipeline, steps };
}

export function canMerge(first: Pattern, second: Pattern): boolean {
  const isPlain = (one: Connection): boolean =>
    one.kind === "relationship" && (one.each?.predicates.length ?? 0) === 0;
  return (
    first.nodes.length + second.nodes.length <= NODES_MAX &&
    !isVolatile(first) &&
    [...first.connections, ...second.connections].every(isPlain) &&
    // Either pattern may now be matched first.
    second.predicates.every(isInfallibleTest)
  );
}

export function merged(first: Pattern, second: Pattern): Pattern {
  return {
    binds: [...first.binds, ...second.binds],
    nodes: [...new Set([...first.nodes, ...second.nodes])],
    connections: [...first.connections, ...second.connections],
    paths: [...first.paths, ...second.paths],
    predicates: [...first.predicates, ...second.predicates],
  };
}
