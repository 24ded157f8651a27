import { syntaxError, UndefinedVariable } from "../errors.ts";
import { typeMismatch } from "../failures.ts";
import type { Expression, Projection, ProjectionItem } from "../parser/ast.ts";
import type { Count, Expr, Step } from "../planner/plan.ts";
import { ambiguous, hasAggregate, isSimple } from "./aggregation.ts";
import type { Binder } from "./binder.ts";
import { requireConstant } from "./constants.ts";
import { fingerprint, namesIn, rewrite } from "./names.ts";
import { Scope } from "./scope.ts";

/**
 * `ORDER BY`, `SKIP` and `LIMIT`.
 * @param isExhaustive - producing rows commits batches, so a limit must not stop it
 */
export function bindOrdering(
  b: Binder,
  projection: Projection,
  items: readonly ProjectionItem[],
  visible: Scope,
  before: Scope,
  isExhaustive: boolean,
): readonly Step[] {
  const steps: Step[] = [];
  const skip = bindCount(b, projection.skip, "SKIP", before);
  const limit = bindCount(b, projection.limit, "LIMIT", before);
  const keys = projection.orderBy.map(({ expression, descending }) => ({
    value: bindSortKey(b, expression, items, visible, before),
    isDescending: descending,
  }));
  if (keys.length > 0) steps.push({ op: "sort", keys });
  if (skip !== undefined || limit !== undefined)
    steps.push({ op: "limit", skip, limit, isExhaustive });
  return steps;
}

function bindSortKey(
  b: Binder,
  expression: Expression,
  items: readonly ProjectionItem[],
  visible: Scope,
  before: Scope,
): Expr {
  const isAggregating = hasAggregate(b, expression);
  const named = new Map(items.map((item) => [fingerprint(item.expression), item]));
  const replaced = rewrite(expression, (part) => {
    const item = named.get(fingerprint(part));
    if (item === undefined || part.kind === "literal") return undefined;
    const isKey = !isAggregating || isSimple(part) || hasAggregate(b, part);
    return isKey ? { kind: "variable", name: item.name, at: part.at } : undefined;
  });
  if (hasAggregate(b, replaced)) throw newAggregate(b, replaced, items, visible);
  try {
    return b.expression(replaced, visible);
  } catch (error) {
    if (!(error instanceof UndefinedVariable)) throw error;
    const name = error.variable;
    const keys = items.filter((item) => !hasAggregate(b, item.expression));
    const isInKey = keys.some((item) => namesIn(item.expression).has(name));
    if (isAggregating && isInKey && before.has(name)) throw ambiguous(name, error.at);
    throw error;
  }
}

/** ORDER BY can only repeat what WITH or RETURN has aggregated. */
function newAggregate(
  b: Binder,
  expression: Expression,
  items: readonly ProjectionItem[],
  visible: Scope,
): Error {
  if (items.some((item) => hasAggregate(b, item.expression))) {
    for (const name of namesIn(expression)) visible.use(name, expression.at);
  }
  const message = "ORDER BY can aggregate only what WITH or RETURN aggregates too: add it there";
  return syntaxError("InvalidAggregation", message, expression.at);
}

function bindCount(
  b: Binder,
  expression: Expression | undefined,
  clause: Count["clause"],
  scope: Scope,
): Count | undefined {
  if (expression === undefined) return undefined;
  requireConstant(expression, clause);
  const value = b.expression(expression, new Scope(scope.frame));
  const { type } = value;
  const { at } = expression;
  if (type.kind !== "any" && type.kind !== "integer" && type.kind !== "number") {
    throw typeMismatch("Integer", type, at);
  }
  if (value.kind === "literal" && typeof value.value === "number" && value.value < 0) {
    const message = `${clause} takes a number that is not negative, not ${value.value}`;
    throw syntaxError("NegativeIntegerArgument", message, at);
  }
  return { value, clause, at };
}
