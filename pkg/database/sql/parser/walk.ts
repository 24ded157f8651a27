import type { Expression } from "./ast.ts";

/** Lists the nodes of a syntax tree that have a `kind`, each before its children. */
export function nodesOf(part: unknown): readonly Expression[] {
  if (typeof part !== "object" || part === null) return [];
  const children = Object.values(part).flatMap(nodesOf);
  return "kind" in part ? [part as Expression, ...children] : children;
}

export type ColumnReference = Extract<Expression, { readonly kind: "column" }>;

/** The column references of an expression, in source order. */
export const columnsIn = (expression: Expression): readonly ColumnReference[] =>
  [...new Set(nodesOf(expression))]
    .filter((node) => node.kind === "column")
    .sort((a, b) => a.position - b.position);
