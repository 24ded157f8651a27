import type { Value } from "../../../storage/values/index.ts";
import { TEMPORAL_KINDS } from "../../../storage/values/value.ts";
import { CypherError } from "../errors.ts";
import { expectAccess, expectKinds, typeMismatch } from "../failures.ts";
import type { Expression } from "../parser/ast.ts";
import type { Expr, MapEntry } from "../planner/plan.ts";
import {
  ANY,
  BOOLEAN,
  canBe,
  common,
  LIST,
  listOf,
  MAP,
  NULL,
  type StaticType,
  typeOfValue,
} from "../types.ts";
import type { Binder } from "./binder.ts";
import { bindCall } from "./calls.ts";
import { bindLabels, labelPredicates } from "./labels.ts";
import { bindBinary, bindUnary } from "./operators.ts";
import type { Scope } from "./scope.ts";
import { bindPatternPredicate, bindScoped } from "./scoped-expressions.ts";

type ExpressionOf<K extends Expression["kind"]> = Extract<Expression, { kind: K }>;

export function bindExpression(b: Binder, expression: Expression, scope: Scope): Expr {
  const bind = (part: Expression): Expr => b.expression(part, scope);
  const { at } = expression;
  switch (expression.kind) {
    case "literal":
      return literal(expression.value, at);
    case "parameter":
      return { kind: "parameter", name: expression.name, type: ANY, at };
    case "variable":
      return scope.use(expression.name, at);
    case "property":
      return property(bind(expression.target), expression.key, at);
    case "index":
      return bindIndex(b, expression, scope);
    case "slice":
      return bindSlice(b, expression, scope);
    case "list":
      return list(expression.items.map(bind), at);
    case "map": {
      const entries = expression.entries.map(({ key, value }) => ({ key, value: bind(value) }));
      return { kind: "map", entries, type: MAP, at };
    }
    case "map-projection":
      return bindMapProjection(b, expression, scope);
    case "unary":
      return bindUnary(b, expression, scope);
    case "binary":
      return bindBinary(b, expression, scope);
    case "comparison":
      return {
        kind: "comparison",
        operators: expression.operators,
        operands: expression.operands.map(bind),
        type: BOOLEAN,
        at,
      };
    case "is-null":
    case "is-normalized":
      return { ...expression, operand: bind(expression.operand), type: BOOLEAN };
    case "is-typed": {
      const { type: wanted, negated, operand } = expression;
      return { kind: "is-typed", operand: bind(operand), wanted, negated, type: BOOLEAN, at };
    }
    case "has-labels":
      return bindLabelTest(b, expression, scope);
    case "call":
      return bindCall(b, expression, scope);
    case "case":
      return bindCase(b, expression, scope);
    case "case-subject":
      return scope.use(SUBJECT, at);
    default:
      return bindScoped(b, expression, scope);
  }
}

/** Binds an expression where a truth value is expected. Only there may a pattern stand by itself. */
export function bindPredicate(b: Binder, expression: Expression, scope: Scope): Expr {
  const isPattern = expression.kind === "pattern" && expression.pattern.shortest === undefined;
  if (isPattern) return bindPatternPredicate(b, expression, scope);
  const predicate = b.expression(expression, scope);
  expectKinds(predicate, ["boolean"], expression.at);
  return predicate;
}

export function literal(value: Value, at: number): Expr {
  return { kind: "literal", value, type: typeOfValue(value), at };
}

const KEYED: readonly StaticType["kind"][] = ["map", "node", "edge", ...TEMPORAL_KINDS, "point"];

export function property(target: Expr, key: string, at: number): Expr {
  if (target.type.kind === "path") throw typeMismatch("Map, Node or Relationship", target.type, at);
  if (!canBe(target.type, KEYED)) {
    const { message } = typeMismatch("Map, Node or Relationship", target.type, at);
    throw new CypherError("TypeError", "InvalidArgumentType", message, { at });
  }
  return { kind: "property", target, key, type: ANY, at };
}

function bindIndex(b: Binder, expression: ExpressionOf<"index">, scope: Scope): Expr {
  const target = b.expression(expression.target, scope);
  const index = b.expression(expression.index, scope);
  expectAccess(target, ["list", "map", "node", "edge"], expression.at);
  if (target.type.kind === "list") expectAccess(index, ["integer"], expression.index.at);
  else if (target.type.kind !== "any" && target.type.kind !== "null")
    expectKinds(index, ["string"], expression.index.at);
  return { kind: "index", target, index, type: target.type.item ?? ANY, at: expression.at };
}

function bindSlice(b: Binder, expression: ExpressionOf<"slice">, scope: Scope): Expr {
  const target = b.expression(expression.target, scope);
  expectKinds(target, ["list"], expression.at);
  const [from, to] = [expression.from, expression.to].map((part) => {
    if (part === undefined) return undefined;
    const bound = b.expression(part, scope);
    expectKinds(bound, ["integer"], part.at);
    return bound;
  });
  const type = target.type.kind === "list" ? target.type : LIST;
  return { kind: "slice", target, from, to, type, at: expression.at };
}

function list(items: readonly Expr[], at: number): Expr {
  const type = listOf(items.map((item) => item.type).reduce(common, NULL));
  return items.every((item) => item.kind === "literal")
    ? { kind: "literal", value: items.map(({ value }) => value), type, at }
    : { kind: "list", items, type, at };
}

function bindMapProjection(
  b: Binder,
  expression: ExpressionOf<"map-projection">,
  scope: Scope,
): Expr {
  const { at } = expression;
  const target = b.expression(expression.target, scope);
  expectKinds(target, ["map", "node", "edge"], at);
  const own = target.kind === "variable" ? target : scope.frame.variable("", ANY);
  const entries = expression.items.map((item): MapEntry | undefined => {
    if (item.kind === "all") return undefined;
    if (item.kind === "own-property") return { key: item.key, value: property(own, item.key, at) };
    if (item.kind === "own-variable") return { key: item.own, value: scope.use(item.own, item.at) };
    return { key: item.key, value: b.expression(item.value, scope) };
  });
  return { kind: "map-projection", target, own, entries, type: MAP, at };
}

function bindLabelTest(b: Binder, expression: ExpressionOf<"has-labels">, scope: Scope): Expr {
  const { at } = expression;
  const target = b.expression(expression.target, scope);
  expectKinds(target, ["node", "edge"], at);
  const labels = bindLabels(b, expression.labels, scope);
  if (target.kind !== "variable")
    return { kind: "has-labels", target, labels, inPattern: false, type: BOOLEAN, at };
  return labelPredicates(target, labels, false, at).reduce(
    (left, right): Expr => ({ kind: "binary", operator: "AND", left, right, type: BOOLEAN, at }),
  );
}

/** The hidden variable that holds the subject of a simple CASE, which is evaluated once. */
const SUBJECT = " subject";

function bindCase(b: Binder, expression: ExpressionOf<"case">, scope: Scope): Expr {
  const value = expression.subject && b.expression(expression.subject, scope);
  const tests = scope.inner();
  const subject = value && { variable: tests.declare(SUBJECT, value.type), value };
  const branches = expression.branches.map(({ when, result }) => ({
    when: b.predicate(when, tests),
    result: b.expression(result, scope),
  }));
  const otherwise = expression.otherwise && b.expression(expression.otherwise, scope);
  const type = [...branches.map(({ result }) => result.type), otherwise?.type ?? NULL].reduce(
    common,
    NULL,
  );
  return { kind: "case", subject, branches, otherwise, type, at: expression.at };
}
