import type { Query } from "./parser/ast.ts";

/** A DELETE reads the relationships of its nodes, and the others may read anything. */
const READING_KINDS: readonly unknown[] = ["delete", "procedure", "show"];

/**
 * Whether a query's result or writes can depend on stored relationships. In doubt, they can.
 * @param commitsItself - a relationship that one batch creates is stored for the next
 */
export function mayReadRelationships(query: Query, commitsItself: boolean): boolean {
  const created = new Set<unknown>();
  const pending: unknown[] = [query];
  while (pending.length > 0) {
    const node = pending.pop();
    if (typeof node !== "object" || node === null) continue;
    const { kind, name, patterns, edges } = node as Readonly<Record<string, unknown>>;
    if (kind === "literal") continue;
    if (READING_KINDS.includes(kind)) return true;
    // Only functions with a namespace, such as those of APOC, traverse the graph.
    if (kind === "call" && String(name).includes(".")) return true;
    if (kind === "create") for (const pattern of patterns as unknown[]) created.add(pattern);
    if (Array.isArray(edges) && edges.length > 0) {
      const isNamed = [node, ...edges].some(({ variable, subpath }) => variable ?? subpath);
      if (!created.has(node) || (commitsItself && isNamed)) return true;
    }
    for (const child of Object.values(node)) pending.push(child);
  }
  return false;
}
