import type { Clause, Expression, Query } from "../parser/ast.ts";
import type { Binder } from "./binder.ts";
import { namesIn, rewrite } from "./names.ts";

/** Clauses that compute rows from rows, unless they contain a pattern. */
const GRAPH_FREE: ReadonlySet<Clause["kind"]> = new Set([
  "load-csv",
  "unwind",
  "with",
  "return",
  "finish",
]);

const PATTERNS: ReadonlySet<unknown> = new Set(["pattern", "pattern-comprehension", "subquery"]);

/** Whether the clauses access the graph other than through entities in their input rows. */
export function accessesGraph(clauses: readonly Clause[]): boolean {
  return clauses.some((clause) => !GRAPH_FREE.has(clause.kind) || hasPattern(clause));
}

function hasPattern(part: unknown): boolean {
  if (typeof part !== "object" || part === null) return false;
  const isOne = "kind" in part && PATTERNS.has(part.kind);
  return isOne || Object.values(part).some(hasPattern);
}

/** Whether the database `system`, which has no graph, can run the query. */
export function worksOnSystem(b: Binder, { parts }: Query): boolean {
  const works = (clause: Clause): boolean => {
    if (clause.kind === "subquery-call") return worksOnSystem(b, clause.query);
    if (hasPattern(clause)) return false;
    if (clause.kind === "show") return !["INDEXES", "CONSTRAINTS"].includes(clause.show.target);
    if (clause.kind !== "procedure") return GRAPH_FREE.has(clause.kind);
    return b.procedures.get(clause.name.toLowerCase())?.worksOnSystem === true;
  };
  return parts.every(({ clauses }) => clauses.every(works));
}

/** Whether the query needs `Catalog.databases` or `Catalog.currentUser`, at any depth. */
export function describesServer(b: Binder, part: unknown): boolean {
  if (typeof part !== "object" || part === null) return false;
  const clause = part as Clause;
  if (clause.kind === "show") return ["DATABASES", "CURRENT USER"].includes(clause.show.target);
  const isCall = clause.kind === "procedure";
  if (isCall && b.procedures.get(clause.name.toLowerCase())?.mode === "dbms") return true;
  return Object.values(part).some((child) => describesServer(b, child));
}

/** Whether the query needs `Catalog.users` or `Catalog.roles`, at any depth. */
export function listsUsers(part: unknown): boolean {
  if (typeof part !== "object" || part === null) return false;
  const clause = part as Clause;
  if (clause.kind === "show") return /^(?:USERS|ROLES)/.test(clause.show.target);
  return Object.values(part).some(listsUsers);
}

/** Of `names`, those whose values the clauses may inspect or return. `count(n)` does neither. */
export function inspectedNames(
  clauses: readonly Clause[],
  names: readonly string[],
): readonly string[] {
  const hasStar = clauses.some((clause) => "projection" in clause && clause.projection.star);
  if (hasStar) return names;
  const withoutCounts = rewrite(clauses as unknown as Expression, (part) => {
    const isCount = part.kind === "call" && part.name.toLowerCase() === "count";
    return isCount && part.arguments[0]?.kind === "variable"
      ? { ...part, arguments: [] }
      : undefined;
  });
  const mentioned = namesIn(withoutCounts);
  return names.filter((name) => mentioned.has(name));
}
