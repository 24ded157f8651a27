import { syntaxError } from "../errors.js";
import type { Expression } from "../parser/ast.js";

/** A row limit or another value that no row can change. */
export function requireConstant(expression: Expression, what: string): void {
  const variable = firstVariable(expression);
  if (variable === undefined) return;
  const message = `${what} cannot use variables such as \`${variable.name}\`: it is the same for all rows`;
  throw syntaxError("NonConstantExpression", message, variable.at);
}

function firstVariable(expression: unknown): { name: string; at: number } | undefined {
  if (typeof expression !== "object" || expression === null) return undefined;
  const found = expression as { kind?: string; name: string; at: number };
  if (found.kind === "variable") return found;
  for (const part of Object.values(expression)) {
    const inner = firstVariable(part);
    if (inner !== undefined) return inner;
  }
  return undefined;
}
