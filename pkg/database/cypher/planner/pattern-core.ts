import type { Expr, Pattern, Relationship, Variable } from "./plan.ts";
import { isSargable } from "./seeks.ts";
import { variablesIn } from "./traversal.ts";

/**
 * Leaves out the outer relationships at which no plan would start, so that they are expanded after a
 * union or a join, and only for its result.
 * @param needed - predicates whose variables must remain
 */
export function withoutLeaves(pattern: Pattern, needed: readonly Expr[]): Pattern {
  const { binds, connections, paths, predicates } = pattern;
  if (paths.length > 0 || connections.some((one) => one.kind !== "relationship" || one.each))
    return pattern;
  const tested = [...needed, ...predicates.filter(isSargable)];
  const isFree = (variable: Variable): boolean =>
    binds.includes(variable) && !tested.some((one) => variablesIn(one).has(variable.slot));
  const ends = connections.flatMap(({ from, to }) => [from, to]);
  for (const connection of connections as readonly Relationship[]) {
    const { from, to, edge } = connection;
    const leaf = [from, to].find(
      (end) => ends.indexOf(end) === ends.lastIndexOf(end) && isFree(end),
    );
    if (leaf === undefined || !isFree(edge)) continue;
    if (connections.some((one) => one !== connection && variablesIn(one).has(edge.slot))) continue;
    const isKept = (part: Expr): boolean =>
      ![leaf, edge].some(({ slot }) => variablesIn(part).has(slot));
    const rest = {
      binds: binds.filter(isKept),
      nodes: pattern.nodes.filter(isKept),
      connections: connections.filter((one) => one !== connection),
      paths,
      predicates: predicates.filter(isKept),
    };
    return withoutLeaves(rest, needed);
  }
  return pattern;
}
