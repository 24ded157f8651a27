/** Defers the errors of a join's build side, which holds rows that no input row matches. */

import { isInfallibleTest } from "../optimizer/infallible.ts";
import { BOOLEAN } from "../types.ts";
import type { Connection, Expr, Step } from "./plan.ts";
import { contains } from "./traversal.ts";

export const canFail = (predicate: Expr): boolean =>
  predicate.kind !== "lenient" && !isInfallibleTest(predicate);

const lenient = (operand: Expr): Expr =>
  canFail(operand) ? { kind: "lenient", operand, type: BOOLEAN, at: 0 } : operand;

export const recheck = (operand: Expr): Expr => ({
  kind: "recheck",
  operand,
  type: BOOLEAN,
  at: 0,
});

/** The predicate that a lenient test evaluates. Any other predicate is returned as it is. */
export const tested = (predicate: Expr): Expr =>
  predicate.kind === "lenient" ? predicate.operand : predicate;

/** Applies to planned steps, because a lenient predicate would use no index. */
export function withLenientTests(steps: readonly Step[]): Step[] {
  return steps.map((step): Step => {
    if (step.op === "filter") return { ...step, predicates: step.predicates.map(lenient) };
    if (step.op === "select-paths")
      return { ...step, endPredicates: step.endPredicates.map(lenient) };
    if (step.op !== "disjunction") return step;
    const parts = step.parts.map((part) => ({ ...part, steps: withLenientTests(part.steps) }));
    return { ...step, parts };
  });
}

/** Whether a search has a predicate of its own that can fail, which no later step could recheck. */
export const hasFallibleSearch = (connections: readonly Connection[]): boolean =>
  contains(connections, ({ predicates, edgePredicates, endPredicates }) =>
    [predicates, edgePredicates, endPredicates].some(
      (list) => Array.isArray(list) && list.some(canFail),
    ),
  );
