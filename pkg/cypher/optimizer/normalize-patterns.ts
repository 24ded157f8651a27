import type { Expr, Pattern, Pipeline, Relationship } from "../planner/plan.js";

/** Gives joined MATCH clauses the predicates that one clause would have, which later rules recognize. */
export function normalizePatterns(pipeline: Pipeline): Pipeline {
  const steps = pipeline.steps.map((step) => {
    if (step.op !== "match") return step;
    const { pattern } = step;
    const predicates = pattern.predicates.flatMap((one) => normalized(one, pattern));
    return { ...step, pattern: { ...pattern, predicates } };
  });
  return { ...pipeline, steps };
}

/** @returns nothing if the predicate holds for every match */
function normalized(predicate: Expr, { binds, nodes, connections }: Pattern): Expr[] {
  if (predicate.kind === "is-null" && predicate.negated)
    return nodes.some((node) => node === predicate.operand && binds.includes(node))
      ? []
      : [predicate];
  if (predicate.kind !== "binary" || predicate.operator !== "<>") return [predicate];
  const [left, right] = [predicate.left, predicate.right].map((side) =>
    connections.find(
      (one): one is Relationship =>
        one.kind === "relationship" && !one.range && one.edge === side && binds.includes(side),
    ),
  );
  if (left === undefined || right === undefined || left === right) return [predicate];
  if (left.types?.every((type) => right.types?.includes(type) === false)) return [];
  const { type, at } = predicate;
  return [{ kind: "disjoint", left: left.edge, right: right.edge, type, at }];
}
