import { syntaxError } from "../errors.ts";
import type { PathPattern } from "../parser/ast.ts";
import type { Expr, Relationship, Repetition, Selection, Variable } from "../planner/plan.ts";
import { isVolatile, variablesIn } from "../planner/traversal.ts";
import type { Binder } from "./binder.ts";
import type { Scope } from "./scope.ts";

/** A path pattern with a selector, or inside a shortest path function, after it has been read. */
export interface SelectivePattern extends Pick<Selection, "paths" | "interior" | "isRepeatable"> {
  readonly pattern: PathPattern;
  readonly parts: readonly (Relationship | Repetition)[];
  /** The predicates that apply before the selection. */
  readonly predicates: readonly Expr[];
}

/** Binds the pattern as one connection between its end nodes. */
export function bindSelection(b: Binder, selective: SelectivePattern, scope: Scope): Selection {
  const { pattern, parts, paths, interior, predicates, isRepeatable } = selective;
  const { selector, shortest, at } = pattern;
  checkSupported(selective);
  const local = new Set<Expr>();
  const predicatesOn = (variable: Variable): readonly Expr[] => {
    const own = predicates.filter((predicate) => {
      const inside = interior.filter(({ slot }) => variablesIn(predicate).has(slot));
      return inside.length === 1 && inside[0] === variable && !isVolatile(predicate);
    });
    for (const predicate of own) local.add(predicate);
    return own;
  };
  const segments = parts.map((part) => ({
    part,
    edgePredicates: part.range === undefined ? predicatesOn(part.edge) : [],
    endPredicates: predicatesOn(part.to),
    isEndBound: !interior.includes(part.to),
  }));
  return {
    kind: "selection",
    from: parts[0]?.from as Variable,
    to: parts.at(-1)?.to as Variable,
    unit: selector?.unit ?? (shortest === "all" ? "groups" : "paths"),
    count: b.expression(selector?.count ?? { kind: "literal", value: 1, at }, scope),
    segments,
    interior,
    paths,
    predicates: predicates.filter((one) => !local.has(one)),
    excludesCycles: shortest !== undefined && parts[0]?.range?.min !== 0,
    isRepeatable,
  };
}

function checkSupported({ pattern, parts, interior }: SelectivePattern): void {
  const refuse = (what: string) =>
    syntaxError("UnexpectedSyntax", `Not supported with a path selector: ${what}`, pattern.at);
  const groups = pattern.edges.flatMap((edge) => ("group" in edge ? edge.group : []));
  if (groups.some((group) => group.edges.some((edge) => edge.range !== undefined)))
    throw refuse("a quantifier inside a quantified path pattern");
  if (groups.some(({ selector, shortest }) => (selector ?? shortest) !== undefined))
    throw refuse("a second selector inside it");
  const inner = parts.map((part) =>
    part.kind === "repetition" ? part.forward : (part.each ?? []),
  );
  if (interior.some(({ slot }) => variablesIn(inner).has(slot)))
    throw refuse(
      "a predicate on a quantified part that uses another part of the path; write it as (… WHERE …) around the whole path",
    );
}
