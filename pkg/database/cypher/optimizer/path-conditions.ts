/** Recognizes the predicates that hold for a path exactly if they hold for each of its elements. */

import type { Connection, Expr, Pattern, Repetition, Variable } from "../planner/plan.ts";
import { isEntity } from "../planner/seeks.ts";
import { conjuncts, contains, isVolatile, transform } from "../planner/traversal.ts";
import { BOOLEAN } from "../types.ts";

export interface Condition {
  readonly list: Expr;
  /** The predicates that each item of the list must satisfy. */
  readonly on: (item: Variable) => readonly Expr[];
}

/** A relationship, or the node before or after it. */
export type Role = "edge" | "first" | "last";

/** The elements of a pattern that a list consists of. */
export interface Elements {
  /** The relationship variables of the parts, and the roles in each of their relationships. */
  readonly edges: readonly Variable[];
  readonly roles: readonly Role[];
  /** Further nodes of the pattern. */
  readonly nodes?: readonly Variable[];
  /** A variable inside a quantified path pattern. */
  readonly grouped?: Variable;
  /** The list is a path's nodes without these two ends. */
  readonly between?: readonly [first: Variable, last: Variable];
}

/** For `all(…)`, `none(…)`, `NOT any(…)` and `NOT x IN list`. */
export function conditionOf(predicate: Expr): Condition | undefined {
  if (isVolatile(predicate)) return undefined;
  const isNegated = predicate.kind === "not";
  const test = isNegated ? predicate.operand : predicate;
  if (isNegated && test.kind === "binary" && test.operator === "IN")
    return { list: test.right, on: (right) => [{ ...test, operator: "<>", right }] };
  if (test.kind !== "quantifier" || test.quantifier === "single") return undefined;
  const { quantifier, item, list, where, at } = test;
  if (isNegated !== (quantifier === "any") || copiesSlots(where, item)) return undefined;
  const each: readonly Expr[] =
    quantifier === "all" ? conjuncts(where) : [{ kind: "not", operand: where, type: BOOLEAN, at }];
  return {
    list,
    on: (element) => transform(each, (part) => (part === item ? element : undefined)),
  };
}

/** Whether a subquery may pass the item on as it is stored, which differs for a pattern variable. */
const copiesSlots = (where: Expr, item: Variable): boolean =>
  contains(
    where,
    ({ op, outputs }) =>
      (op !== undefined && op !== "match" && op !== "filter" && op !== "projection") ||
      (Array.isArray(outputs) && outputs.includes(item)),
  );

/** @param list - with named paths replaced by their definitions */
export function elementsOf(list: Expr, parts: readonly Connection[]): Elements | undefined {
  const elements = list.kind === "variable" ? ofVariable(list, parts) : ofPath(list, parts);
  return elements && covers(parts, elements.edges) ? elements : undefined;
}

function ofVariable(list: Variable, parts: readonly Connection[]): Elements | undefined {
  if (list.holds === "edges") return { edges: [list], roles: ["edge"] };
  for (const part of parts) {
    if (part.kind !== "repetition") continue;
    const grouped = part.lists.find(({ variable }) => variable === list)?.value;
    if (isEntity(grouped)) return { edges: [part.edge], roles: [], grouped };
  }
  return undefined;
}

function ofPath(list: Expr, parts: readonly Connection[]): Elements | undefined {
  const { whole, from, to } = unsliced(list);
  const path = whole.kind === "call" ? whole.arguments[0] : undefined;
  if (whole.kind !== "call" || path?.kind !== "path") return undefined;
  const { start, edges } = path;
  if (whole.name === "relationships" && from === 0 && to === Infinity)
    return { edges, roles: ["edge"] };
  const end = parts.find((part) => part.kind !== "selection" && part.edge === edges.at(-1))?.to;
  if (whole.name !== "nodes" || end === undefined) return undefined;
  if (from === 0 && to === Infinity)
    return { edges, roles: ["first", "last"], nodes: [start, end] };
  if (from === 1 && to === Infinity) return { edges, roles: ["last"] };
  if (from === 0 && to === -1) return { edges, roles: ["first"] };
  return from === 1 && to === -1 ? { edges, roles: [], between: [start, end] } : undefined;
}

function unsliced(list: Expr): { whole: Expr; from: unknown; to: unknown } {
  if (list.kind === "call" && list.name === "tail")
    return { whole: list.arguments[0] as Expr, from: 1, to: Infinity };
  if (list.kind !== "slice") return { whole: list, from: 0, to: Infinity };
  const { target, from, to } = list;
  return { whole: target, from: from ? constantOf(from) : 0, to: to ? constantOf(to) : Infinity };
}

function constantOf(bound: Expr): number | undefined {
  if (bound.kind === "literal")
    return Number.isInteger(bound.value) ? (bound.value as number) : undefined;
  return bound.kind === "negate" && constantOf(bound.operand) === 1 ? -1 : undefined;
}

/** Whether the parts match all of these relationships, outside any selection. */
function covers(parts: readonly Connection[], edges: readonly Variable[]): boolean {
  return edges.every((edge) => {
    const part = parts.find((one) => one.kind !== "selection" && one.edge === edge);
    return part?.kind === "repetition"
      ? covers(groupOf(part).connections, part.edges)
      : part !== undefined;
  });
}

/** One repetition from its `first`, before it is planned. */
export function groupOf({ forward }: Repetition): Pattern {
  return (forward.steps[0] as { readonly pattern: Pattern }).pattern;
}
