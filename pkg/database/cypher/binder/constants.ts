import { syntaxError } from "../errors.ts";
import type { Expression } from "../parser/ast.ts";

const BINDERS: ReadonlySet<unknown> = new Set(["reduce", "list-comprehension", "quantifier"]);

/** A row limit or another value that no row can change. */
export function requireConstant(expression: Expression, what: string): void {
  const variable = firstVariable(expression);
  if (variable === undefined) return;
  const message = `${what} cannot use variables such as \`${variable.name}\`: it is the same for all rows`;
  throw syntaxError("NonConstantExpression", message, variable.at);
}

/** The first variable that the expression does not declare itself. */
function firstVariable(
  expression: unknown,
  declared: readonly unknown[] = [],
): { name: string; at: number } | undefined {
  if (typeof expression !== "object" || expression === null) return undefined;
  const found = expression as { kind?: string; name: string; at: number };
  if (found.kind === "variable") return declared.includes(found.name) ? undefined : found;
  const { variable, accumulator } = expression as Readonly<Record<string, unknown>>;
  const inside = BINDERS.has(found.kind) ? [...declared, variable, accumulator] : declared;
  for (const [key, part] of Object.entries(expression)) {
    const inner = firstVariable(part, key === "list" || key === "initial" ? declared : inside);
    if (inner !== undefined) return inner;
  }
  return undefined;
}
