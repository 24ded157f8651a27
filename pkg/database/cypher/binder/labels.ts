import type { LabelExpression, LabelList as WrittenLabels } from "../parser/ast.ts";
import type { Expr, LabelList, Labels } from "../planner/plan.ts";
import { BOOLEAN } from "../types.ts";
import type { Binder } from "./binder.ts";
import type { Scope } from "./scope.ts";

export function bindLabels(b: Binder, labels: LabelExpression, scope: Scope): Labels {
  switch (labels.kind) {
    case "name":
    case "any":
      return labels;
    case "dynamic":
      return { ...labels, value: b.expression(labels.value, scope) };
    case "not":
      return { kind: "not", operand: bindLabels(b, labels.operand, scope) };
    default:
      return {
        kind: labels.kind,
        operands: labels.operands.map((one) => bindLabels(b, one, scope)),
      };
  }
}

/** The labels that a clause adds or removes. */
export function bindLabelList(b: Binder, labels: WrittenLabels, scope: Scope): LabelList {
  return labels.map((one) =>
    typeof one === "string" ? one : { ...one, value: b.expression(one.value, scope) },
  );
}

/** `n:A&B` becomes two predicates, so that the planner can use either label. */
export function labelPredicates(
  target: Expr,
  labels: Labels,
  inPattern: boolean,
  at: number,
): Expr[] {
  if (labels.kind === "and")
    return labels.operands.flatMap((one) => labelPredicates(target, one, inPattern, at));
  return [{ kind: "has-labels", target, labels, inPattern, type: BOOLEAN, at }];
}
