import type { Expression, PathPattern } from "../parser/ast.ts";

/**
 * All names that a part of the tree mentions: its variables and those that it declares itself. Who
 * asks wants to know what must be there before it can be evaluated, so one too many does no harm.
 */
export function namesIn(part: unknown, found = new Set<string>()): ReadonlySet<string> {
  if (typeof part !== "object" || part === null || part instanceof Map) return found;
  const { kind, name, variable, own } = part as Readonly<Record<string, unknown>>;
  if (kind === "variable" && typeof name === "string") found.add(name);
  if (typeof variable === "string") found.add(variable);
  if (typeof own === "string") found.add(own);
  for (const inner of Object.values(part)) namesIn(inner, found);
  return found;
}

/** The variables of all node and relationship patterns in a part of the tree. */
export function patternVariables(part: unknown, found = new Set<string>()): ReadonlySet<string> {
  if (typeof part !== "object" || part === null || part instanceof Map) return found;
  if ("nodes" in part && "edges" in part) {
    const { nodes, edges } = part as PathPattern;
    for (const element of [...nodes, ...edges]) {
      if ("variable" in element && element.variable !== undefined) found.add(element.variable);
    }
  }
  for (const inner of Object.values(part)) patternVariables(inner, found);
  return found;
}

/** Two expressions have the same fingerprint if they say the same, wherever they stand. */
export function fingerprint(expression: unknown): string {
  return JSON.stringify(expression, (key, value: unknown) => {
    if (key === "at") return undefined;
    if (typeof value === "bigint") return { bigint: String(value) };
    if (value instanceof Map) return { map: [...value] };
    return typeof value === "number" && !Number.isFinite(value) ? { number: String(value) } : value;
  });
}

/** A copy of an expression in which `replace` has put others for some of its parts. */
export function rewrite(
  expression: Expression,
  replace: (part: Expression) => Expression | undefined,
): Expression {
  return rewritePart(expression, replace) as Expression;
}

function rewritePart(
  part: unknown,
  replace: (part: Expression) => Expression | undefined,
): unknown {
  if (typeof part !== "object" || part === null || part instanceof Map) return part;
  if (Array.isArray(part)) return part.map((one) => rewritePart(one, replace));
  const { kind } = part as { kind?: unknown };
  // What a subquery aggregates is its own affair.
  if (kind === "subquery" || kind === "literal") return part;
  const other = typeof kind === "string" ? replace(part as Expression) : undefined;
  if (other !== undefined) return other;
  return Object.fromEntries(
    Object.entries(part).map(([key, inner]) => [key, rewritePart(inner, replace)]),
  );
}
