import type { BinaryOperator } from "../parser/ast.ts";
import type { Expr } from "../planner/plan.ts";
import { isEntity } from "../planner/seeks.ts";
import { contains } from "../planner/traversal.ts";

const TESTS: ReadonlySet<BinaryOperator> = new Set([
  "=",
  "<>",
  "<",
  "<=",
  ">",
  ">=",
  "STARTS WITH",
  "ENDS WITH",
  "CONTAINS",
]);
const ACCESSORS: ReadonlySet<string> = new Set(["id", "elementId", "labels", "type"]);

/**
 * Whether an expression gives a value for every row, without side effects. Only such a one may be
 * evaluated for rows that the query, as written, would have filtered out before.
 */
export function isInfallible(expression: Expr): boolean {
  switch (expression.kind) {
    case "literal":
    case "parameter":
    case "variable":
    case "disjoint":
    case "path":
      return true;
    case "property":
      return (
        isEntity(expression.target) ||
        expression.target.kind === "parameter" ||
        (expression.target.type.kind === "map" && isInfallible(expression.target))
      );
    case "has-labels":
      return (
        isEntity(expression.target) &&
        !contains(expression.labels, ({ kind }) => kind === "dynamic")
      );
    case "is-null":
      return isInfallible(expression.operand);
    case "not":
      return isInfallibleTest(expression.operand);
    case "list":
      return expression.items.every(isInfallible);
    case "comparison":
      return expression.operands.every(isInfallible);
    case "call":
      return ACCESSORS.has(expression.name) && expression.arguments.every(isEntity);
    case "binary": {
      const { operator, left, right } = expression;
      if (operator === "AND" || operator === "OR")
        return isInfallibleTest(left) && isInfallibleTest(right);
      const isTest =
        operator === "IN"
          ? right.kind === "parameter" || right.type.kind === "list"
          : TESTS.has(operator);
      return isTest && isInfallible(left) && isInfallible(right);
    }
    default:
      return false;
  }
}

/** A predicate also fails on a value that is not a boolean. */
export const isInfallibleTest = (predicate: Expr): boolean =>
  predicate.type.kind === "boolean" && isInfallible(predicate);
