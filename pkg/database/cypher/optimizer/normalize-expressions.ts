import type { Expr, ExprOf, Pipeline } from "../planner/plan.ts";
import { isVolatile, slotsIn, transform, variablesIn } from "../planner/traversal.ts";
import { BOOLEAN, LIST } from "../types.ts";
import { isInfallible } from "./infallible.ts";

/** Rewrites loops as the expressions that indexes, hash tables and degrees can answer, at any depth. */
export function normalizeExpressions<Tree extends object>(tree: Tree): Tree {
  return transform(tree, (part: Expr | Pipeline) => {
    const other =
      part.kind === "quantifier"
        ? asMembership(part)
        : part.kind === "call"
          ? asCount(part)
          : undefined;
    return other && normalizeExpressions(other);
  });
}

/** `size([pattern | value])` is `COUNT { pattern }`. */
function asCount({ name, arguments: [list], type, at }: ExprOf<"call">): Expr | undefined {
  if (name !== "size" || list?.kind !== "subquery" || list.form !== "collect") return undefined;
  const { steps } = list.pipeline;
  const last = steps.at(-1);
  const isUnneeded =
    last?.op === "projection" && last.assignments.every(({ value }) => isInfallible(value));
  const pipeline: Pipeline = {
    kind: "pipeline",
    steps: isUnneeded ? steps.slice(0, -1) : steps,
    outputs: [],
  };
  return { kind: "subquery", form: "count", pipeline, type, at };
}

/** `any(x IN list WHERE value = x)` is `value IN list`. `none`, and `all` with `<>`, negate it. */
function asMembership(loop: ExprOf<"quantifier">): Expr | undefined {
  const { quantifier, item, list, where, at } = loop;
  if (quantifier === "single" || where.kind !== "binary" || isVolatile(loop)) return undefined;
  if (where.operator !== (quantifier === "all" ? "<>" : "=")) return undefined;
  const sides = [where.left, where.right];
  const value = sides.find((side) => !variablesIn(side).has(item.slot));
  const map = sides.find((side) => variablesIn(side).has(item.slot));
  if (value === undefined || map === undefined || slotsIn(map).length > 1) return undefined;
  // Beyond the plain form, only a list that many rows share gains, and one of a path prunes a search.
  const isShared =
    (list.kind === "parameter" || list.kind === "literal" || list.kind === "variable") &&
    item.type.kind !== "node" &&
    item.type.kind !== "edge";
  if (!isShared && (map !== item || !isInfallible(value))) return undefined;
  const right: Expr =
    map === item
      ? list
      : { kind: "list-comprehension", item, list, where: undefined, map, type: LIST, at };
  const left = isInfallible(value) ? value : unlessEmpty(list, value, at);
  const test: Expr = { kind: "binary", operator: "IN", left, right, type: BOOLEAN, at };
  return quantifier === "any" ? test : { kind: "not", operand: test, type: BOOLEAN, at };
}

/** A loop over no items does not evaluate the value, which may fail. */
function unlessEmpty(list: Expr, value: Expr, at: number): Expr {
  const empty: Expr = { kind: "literal", value: [], type: LIST, at };
  const when: Expr = {
    kind: "binary",
    operator: "<>",
    left: list,
    right: empty,
    type: BOOLEAN,
    at,
  };
  return {
    kind: "case",
    subject: undefined,
    branches: [{ when, result: value }],
    otherwise: undefined,
    type: value.type,
    at,
  };
}
