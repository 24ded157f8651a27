import { isList } from "../../../storage/values/index.ts";
import type { Expr, Pattern, Pipeline, Variable } from "../planner/plan.ts";
import { requiredLabels } from "../planner/seeks.ts";
import { disjuncts } from "../planner/traversal.ts";

/** Turns `-[r]-> WHERE r:T`, or `type(r) = 'T'`, into `-[r:T]->`, which reads only that type. */
export function relationshipTypes(pipeline: Pipeline): Pipeline {
  const steps = pipeline.steps.map((step) =>
    step.op === "match" ? { ...step, pattern: withTypes(step.pattern) } : step,
  );
  return { ...pipeline, steps };
}

function withTypes(pattern: Pattern): Pattern {
  let { predicates } = pattern;
  const connections = pattern.connections.map((one) => {
    const isOwn = one.kind === "relationship" && !one.range && pattern.binds.includes(one.edge);
    if (!isOwn || one.types !== undefined) return one;
    for (const predicate of predicates) {
      const types = requiredTypes(predicate, one.edge);
      if (types === undefined || types.length === 0) continue;
      predicates = predicates.filter((other) => other !== predicate);
      return { ...one, types };
    }
    return one;
  });
  return { ...pattern, connections, predicates };
}

/** The predicate holds exactly for the relationships of these types. */
function requiredTypes(predicate: Expr, edge: Variable): readonly string[] | undefined {
  const parts = disjuncts(predicate).map((one) => requiredLabels(one, edge) ?? compared(one, edge));
  return parts.includes(undefined) ? undefined : [...new Set(parts.flat() as string[])];
}

function compared(predicate: Expr, edge: Variable): readonly string[] | undefined {
  if (predicate.kind !== "binary") return undefined;
  const { operator, left, right } = predicate;
  const isType = (side: Expr): boolean =>
    side.kind === "call" && side.name === "type" && side.arguments[0] === edge;
  const constant = (side: Expr): unknown => (side.kind === "literal" ? side.value : undefined);
  let values: readonly unknown[] = [undefined];
  if (operator === "=" && isType(right)) values = [constant(left)];
  else if (operator === "=" && isType(left)) values = [constant(right)];
  else if (operator === "IN" && isType(left)) {
    if (right.kind === "list") values = right.items.map(constant);
    else if (right.kind === "literal" && isList(right.value)) values = right.value;
  }
  return values.every((value) => typeof value === "string") ? values : undefined;
}
