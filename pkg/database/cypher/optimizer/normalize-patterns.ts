import type { Expr, ExprOf, Pattern, Pipeline, Relationship } from "../planner/plan.ts";
import { isEntity } from "../planner/seeks.ts";
import { disjuncts } from "../planner/traversal.ts";
import { LIST } from "../types.ts";

/** Gives equivalent predicates of a pattern one form, which later rules recognize. */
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
  if (predicate.kind === "disjoint") {
    const [left, right] = [predicate.left, predicate.right].map((edge) =>
      connections.find(
        (one): one is Relationship => one.kind === "relationship" && one.edge === edge,
      ),
    );
    return left && right && differInType(left, right) ? [] : [predicate];
  }
  if (predicate.kind === "binary" && predicate.operator === "OR") return [asMembership(predicate)];
  if (predicate.kind !== "binary" || predicate.operator !== "<>") return [predicate];
  const [left, right] = [predicate.left, predicate.right].map((side) =>
    connections.find(
      (one): one is Relationship =>
        one.kind === "relationship" && !one.range && one.edge === side && binds.includes(side),
    ),
  );
  if (left === undefined || right === undefined || left === right) return [predicate];
  if (differInType(left, right)) return [];
  const { type, at } = predicate;
  return [{ kind: "disjoint", left: left.edge, right: right.edge, type, at }];
}

const differInType = (one: Relationship, other: Relationship): boolean =>
  one.types?.every((type) => other.types?.includes(type) === false) === true;

/** Turns `n.k = 1 OR n.k = $v` into `n.k IN [1, $v]`, and returns any other predicate as it is. */
function asMembership(predicate: ExprOf<"binary">): Expr {
  const items: Expr[] = [];
  let tested: ExprOf<"property"> | undefined;
  for (const part of disjuncts(predicate)) {
    if (part.kind !== "binary" || part.operator !== "=") return predicate;
    const { left, right } = part;
    if (left.kind !== "property" || !isEntity(left.target)) return predicate;
    tested ??= left;
    if (left.target !== tested.target || left.key !== tested.key) return predicate;
    if (right.kind !== "literal" && right.kind !== "parameter") return predicate;
    items.push(right);
  }
  if (tested === undefined) return predicate;
  const { type, at } = predicate;
  const values = items.flatMap((one) => (one.kind === "literal" ? [one.value] : []));
  const right: Expr =
    values.length === items.length
      ? { kind: "literal", value: values, type: LIST, at }
      : { kind: "list", items, type: LIST, at };
  return { kind: "binary", operator: "IN", left: tested, right, type, at };
}
