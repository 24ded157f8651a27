import { negate } from "../../../storage/values/index.ts";
import { TEMPORAL_KINDS } from "../../../storage/values/value.ts";
import { expectKinds, located, typeMismatch } from "../failures.ts";
import type { BinaryOperator, Expression } from "../parser/ast.ts";
import type { Expr } from "../planner/plan.ts";
import {
  ANY,
  BOOLEAN,
  common,
  FLOAT,
  INTEGER,
  isNumber,
  listOf,
  STRING,
  type StaticType,
} from "../types.ts";
import type { Binder } from "./binder.ts";
import type { Scope } from "./scope.ts";

export function bindUnary(
  b: Binder,
  expression: Extract<Expression, { kind: "unary" }>,
  scope: Scope,
): Expr {
  const { operator, at } = expression;
  if (operator === "NOT")
    return { kind: "not", operand: b.predicate(expression.operand, scope), type: BOOLEAN, at };
  const operand = b.expression(expression.operand, scope);
  expectKinds(operand, ["number", "duration"], at);
  if (operator === "+") return operand;
  const { type } = operand;
  if (operand.kind !== "literal") return { kind: "negate", operand, type, at };
  try {
    return { kind: "literal", value: negate(operand.value), type, at };
  } catch (error) {
    throw located(error, at);
  }
}

const LOGICAL: ReadonlySet<BinaryOperator> = new Set(["AND", "OR", "XOR"]);
const ARITHMETIC: ReadonlySet<BinaryOperator> = new Set(["+", "||", "-", "*", "/", "%", "^"]);

export function bindBinary(
  b: Binder,
  expression: Extract<Expression, { kind: "binary" }>,
  scope: Scope,
): Expr {
  const { operator, at } = expression;
  const bind = LOGICAL.has(operator) ? b.predicate : b.expression;
  const left = bind(expression.left, scope);
  const right = bind(expression.right, scope);
  if (operator === "IN") expectKinds(right, ["list"], expression.right.at);
  const type = ARITHMETIC.has(operator)
    ? arithmeticType(operator, left.type, right.type, at)
    : BOOLEAN;
  return { kind: "binary", operator, left, right, type, at };
}

const TIMES: readonly StaticType["kind"][] = TEMPORAL_KINDS;

function arithmeticType(
  operator: BinaryOperator,
  left: StaticType,
  right: StaticType,
  at: number,
): StaticType {
  const kinds = [left.kind, right.kind];
  if (operator === "+" || operator === "||") return sumType(left, right);
  for (const type of [left, right]) {
    const fits =
      isNumber(type) ||
      type.kind === "any" ||
      type.kind === "null" ||
      (operator !== "%" && operator !== "^" && TIMES.includes(type.kind));
    if (!fits) throw typeMismatch("Float, Integer or Duration", type, at);
  }
  if (!isNumber(left) || !isNumber(right)) return ANY;
  if (operator === "^" || kinds.includes("float")) return FLOAT;
  return common(left, right);
}

function sumType(left: StaticType, right: StaticType): StaticType {
  if (left.kind === "list" && right.kind === "list") return common(left, right);
  if (left.kind === "list") return listOf(common(left.item ?? ANY, right));
  if (right.kind === "list") return listOf(common(right.item ?? ANY, left));
  if (left.kind === "string" && right.kind === "string") return STRING;
  if (!isNumber(left) || !isNumber(right)) return ANY;
  return left.kind === "integer" && right.kind === "integer" ? INTEGER : common(left, right);
}
