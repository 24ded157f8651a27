import type { Clause, LabelExpression, PathPattern } from "../parser/ast.js";
import type { Row, Running } from "../run/running.js";
import type { Operator } from "./compiler.js";
import { patternVariables } from "./names.js";
import type { Column } from "./projection.js";

type Count = (run: Running) => number;

/**
 * `MATCH (n:Label) RETURN count(n)` and the same for relationships are read from the graph's own
 * counts, as long as the transaction has written nothing.
 * @param outer - the variables that are bound before the clauses
 * @returns undefined for all other queries
 */
export function countFromStore(
  clauses: readonly Clause[],
  operators: readonly Operator[],
  columns: readonly Column[],
  outer: readonly string[],
): Operator | undefined {
  const [match, result, more] = clauses;
  if (match?.kind !== "match" || result?.kind !== "return" || more !== undefined) return undefined;
  const [pattern, other] = match.patterns;
  const [item, second] = result.projection.items;
  const [column] = columns;
  const { skip, limit, star } = result.projection;
  const isPlain = !match.optional && !match.where && !skip && !limit && !star;
  if (!isPlain || pattern === undefined || other || !item || second || !column) return undefined;
  if ((pattern.selector ?? pattern.shortest ?? pattern.subpath) !== undefined) return undefined;
  if (outer.some((name) => patternVariables(pattern).has(name))) return undefined;
  const call = item.expression;
  if (call.kind !== "call" || call.name.toLowerCase() !== "count" || call.distinct)
    return undefined;
  const [counted] = call.arguments;
  const name = counted?.kind === "variable" ? counted.name : undefined;
  const count = countOf(pattern, name);
  if (count === undefined || (!call.star && name === undefined)) return undefined;
  const self: Operator = {
    name: "CountStore",
    execute: (input, run) => {
      if (run.writeSet.isClean) return one(input, column.slot, count(run));
      let rows = input;
      for (const operator of operators) rows = operator.execute(rows, run);
      return rows;
    },
    describe: (run) =>
      run?.writeSet.isClean === false
        ? operators.flatMap((operator) => operator.describe(run))
        : [{ operator: "CountStore", details: column.name, children: [], ...run?.rowsOf(self) }],
  };
  return self;
}

function* one(input: Iterable<Row | null>, slot: number, count: number) {
  for (const row of input) {
    if (row !== null) row[slot] = count;
    yield row;
  }
}

/** How many matches a pattern without conditions has; undefined if only matching can tell. */
function countOf(
  { nodes, edges, variable }: PathPattern,
  name: string | undefined,
): Count | undefined {
  const [first, last] = nodes;
  const [edge, more] = edges;
  if (variable !== undefined || more !== undefined || first === undefined) return undefined;
  if (edge === undefined) {
    const label = plainName(first.labels);
    const isOpen = first.properties === undefined && first.where === undefined;
    if (!isOpen || label === null || (name !== undefined && name !== first.variable))
      return undefined;
    return (run) => run.writeSet.source.countNodes(label);
  }
  if ("group" in edge || edge.direction === "both" || edge.range || edge.properties || edge.where) {
    return undefined;
  }
  const isAny = [first, last].every(
    (node) => node && !node.labels && !node.properties && !node.where && !node.variable,
  );
  const type = plainName(edge.types);
  if (!isAny || type === null || (name !== undefined && name !== edge.variable)) return undefined;
  return (run) => run.writeSet.source.countEdges(type);
}

/** The one name; undefined for none, null for anything else. */
function plainName(labels: LabelExpression | undefined): string | undefined | null {
  if (labels === undefined) return undefined;
  return labels.kind === "name" ? labels.name : null;
}
