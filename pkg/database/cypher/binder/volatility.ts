import type { Binder } from "./binder.ts";

/**
 * Whether a part of the tree calls a function whose result differs with each call, also inside a
 * subquery. Such an expression must be evaluated exactly as often as the query says.
 */
export function callsVolatile(b: Binder, part: unknown): boolean {
  if (typeof part !== "object" || part === null) return false;
  const { kind, name } = part as { readonly kind?: unknown; readonly name?: unknown };
  if (kind === "literal") return false;
  if (kind === "call" && b.functions.find(name as string)?.volatile) return true;
  return Object.values(part).some((inner) => callsVolatile(b, inner));
}
