/** Evaluates a query one clause at a time. Each clause consumes all rows before the next starts. */

import type { Graph, Value } from "../graph.ts";
import type { Clause, Parameters, Query } from "../query.ts";
import { Context, lookUp, type Row, Undecided } from "./context.ts";
import { evaluate, passes } from "./expressions.ts";
import { match } from "./match.ts";
import { page, sortedTies } from "./projection.ts";
import { distinctBy } from "./values.ts";
import { write } from "./writes.ts";

/** Grouping takes quadratic time. */
const ROWS_MAX = 400;

/** Describes every correct result of a query. */
export interface Expected {
  readonly columns: readonly { readonly name: string; readonly unordered: boolean }[];
  /** The rows before SKIP and LIMIT, in groups. The order within a group is free. */
  readonly ties: readonly (readonly (readonly Value[])[])[];
  readonly skip: number;
  readonly limit: number;
  /** The number of rows that reach RETURN. With none, even an aggregate is trivial. */
  readonly inputRows: number;
  /**
   * After a division by zero, the result with another substitute for it. An engine that does not
   * fail has not needed the quotient, so its result must agree with both.
   */
  readonly alternative?: Expected;
}

function runClause(clause: Clause, rows: readonly Row[], context: Context): Row[] {
  switch (clause.kind) {
    case "match":
      return rows.flatMap((row) => match(clause, row, context));
    case "unwind":
      return rows.flatMap((row) => {
        const list = (evaluate(clause.list, row, context) ?? []) as Value[];
        return list.map((item) => ({ ...row, [clause.variable]: item }));
      });
    case "with": {
      const paged = page(sortedTies(clause.projection, rows, context), clause.projection);
      return paged.filter((row) => passes(clause.where, row, context));
    }
    case "paging": {
      const projection = { ...clause.paging, distinct: false, star: true, items: [] };
      return runClause({ kind: "with", projection }, rows, context);
    }
    default:
      return rows.map((row) => write(clause, row, context));
  }
}

function runClauses(clauses: readonly Clause[], input: Row[], context: Context): Row[] {
  let rows = input;
  for (const clause of clauses) {
    rows = runClause(clause, rows, context);
    if (rows.length > ROWS_MAX) throw new Undecided("too many rows");
  }
  return rows;
}

/** Evaluates a query and applies its writes to the graph. Throws `Undecided`. */
export function runQuery(query: Query, graph: Graph, parameters: Parameters): Expected {
  const context = new Context(graph, parameters, runClauses, null);
  const expected = runIn(context, query);
  if (!context.hasDividedByZero) return expected;
  return { ...expected, alternative: runIn(new Context(graph, parameters, runClauses, 2n), query) };
}

function runIn(context: Context, query: Query): Expected {
  const { clauses, result } = query.branches[0]!;
  const columns = (result?.items ?? []).map(({ alias, unordered = false }) => ({
    name: alias,
    unordered,
  }));
  const cells = (row: Row) => columns.map(({ name }) => lookUp(row, name));
  if (query.branches.length === 1) {
    const rows = runClauses(clauses, [{}], context);
    const ties = result ? sortedTies(result, rows, context).map((group) => group.map(cells)) : [];
    const { skip = 0, limit = Infinity } = result ?? {};
    return { columns, ties, skip, limit, inputRows: rows.length };
  }
  const all = query.branches.flatMap((branch) => {
    const last: Clause = { kind: "with", projection: branch.result! };
    return runClauses([...branch.clauses, last], [{}], context).map(cells);
  });
  const rows = query.unionAll ? all : distinctBy(all, (row) => row);
  return { columns, ties: [rows], skip: 0, limit: Infinity, inputRows: all.length };
}
