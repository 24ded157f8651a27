import { syntaxError } from "../errors.ts";
import { expectKinds } from "../failures.ts";
import type { Expression } from "../parser/ast.ts";
import type { Expr, Step, Variable } from "../planner/plan.ts";
import { ANY, BOOLEAN, common, INTEGER, listOf, PATH } from "../types.ts";
import { type Binder, pipeline } from "./binder.ts";
import type { Scope } from "./scope.ts";

type ExpressionOf<K extends Expression["kind"]> = Extract<Expression, { kind: K }>;
type Loop = ExpressionOf<"list-comprehension" | "quantifier" | "reduce">;

/** Binds an expression that has variables of its own. */
export function bindScoped(
  b: Binder,
  expression: Loop | ExpressionOf<"pattern-comprehension" | "pattern" | "subquery">,
  scope: Scope,
): Expr {
  switch (expression.kind) {
    case "pattern-comprehension": {
      const inner = scope.inner();
      const match = b.pattern(expression.pattern, expression.where, inner);
      const value = b.expression(expression.map, inner);
      const variable = scope.frame.variable("", value.type);
      const body = pipeline(
        [match, { op: "projection", assignments: [{ variable, value }] }],
        [variable],
      );
      return {
        kind: "subquery",
        form: "collect",
        pipeline: body,
        type: listOf(value.type),
        at: expression.at,
      };
    }
    case "pattern":
      return bindPatternValue(b, expression, scope);
    case "subquery":
      return bindSubquery(b, expression, scope);
    default:
      return bindLoop(b, expression, scope);
  }
}

function bindLoop(b: Binder, expression: Loop, scope: Scope): Expr {
  const { at } = expression;
  const initial =
    expression.kind === "reduce" ? b.expression(expression.initial, scope) : undefined;
  const list = b.expression(expression.list, scope);
  expectKinds(list, ["list"], expression.list.at);
  const inner = scope.inner();
  const declareItem = (): Variable => inner.declare(expression.variable, list.type.item ?? ANY);
  if (expression.kind === "reduce") {
    const accumulator = inner.declare(expression.accumulator, ANY);
    const item = declareItem();
    const body = b.expression(expression.body, inner);
    const type = common((initial as Expr).type, body.type);
    return { kind: "reduce", accumulator, initial: initial as Expr, item, list, body, type, at };
  }
  const item = declareItem();
  if (expression.kind === "quantifier") {
    const where = b.predicate(expression.where, inner);
    return {
      kind: "quantifier",
      quantifier: expression.quantifier,
      item,
      list,
      where,
      type: BOOLEAN,
      at,
    };
  }
  const where = expression.where && b.predicate(expression.where, inner);
  const map = expression.map === undefined ? item : b.expression(expression.map, inner);
  return { kind: "list-comprehension", item, list, where, map, type: listOf(map.type), at };
}

/** All variables of a pattern that is used as a predicate must be known already. */
export function bindPatternPredicate(
  b: Binder,
  { pattern, at }: ExpressionOf<"pattern">,
  scope: Scope,
): Expr {
  const { nodes, edges, variable } = pattern;
  for (const element of [...nodes, ...edges, { variable, at }]) {
    const name = "variable" in element ? element.variable : undefined;
    if (name !== undefined) scope.use(name, element.at);
  }
  return exists([b.pattern(pattern, undefined, scope.inner())], at);
}

function exists(steps: readonly Step[], at: number): Expr {
  return {
    kind: "subquery",
    form: "exists",
    pipeline: { ...pipeline(steps), isSet: true },
    type: BOOLEAN,
    at,
  };
}

/** No query can write this name without backticks and a space. */
const PATH_VALUE = " path";

function bindPatternValue(b: Binder, expression: ExpressionOf<"pattern">, scope: Scope): Expr {
  const { pattern, at } = expression;
  if (expression.exists) return bindPatternPredicate(b, expression, scope);
  if (pattern.shortest === undefined) {
    const message =
      "A pattern is a condition, not a value: use EXISTS { … }, COUNT { … } or [pattern | value]";
    throw syntaxError("UnexpectedSyntax", message, at);
  }
  const inner = scope.inner();
  const match = b.pattern({ ...pattern, variable: PATH_VALUE }, undefined, inner);
  const body = pipeline([match], [inner.use(PATH_VALUE, at)]);
  return pattern.shortest === "one"
    ? { kind: "subquery", form: "first", pipeline: body, type: PATH, at }
    : { kind: "subquery", form: "collect", pipeline: body, type: listOf(PATH), at };
}

function bindSubquery(
  b: Binder,
  { query, form, at }: ExpressionOf<"subquery">,
  scope: Scope,
): Expr {
  const body = b.subquery(query, scope);
  if (form === "exists") return exists(body.steps, at);
  if (form === "count")
    return { kind: "subquery", form, pipeline: pipeline(body.steps), type: INTEGER, at };
  if (body.outputs.length !== 1) {
    const message = "COLLECT { … } ends with a RETURN of one column";
    throw syntaxError("InvalidClauseComposition", message, at);
  }
  return { kind: "subquery", form, pipeline: body, type: listOf(ANY), at };
}
