/** Builds the nodes of SELECT statements and aggregate calls from their clauses. */
import { windowName } from "../functions/aggregates.ts";
import type { Ordering } from "../parser/ast.ts";
import { EMPTY, list, marked, NULL, outputName, type Sql, sql, verbatim } from "./tree.ts";

export interface SortKey extends Omit<Ordering, "by"> {
  readonly sql: Sql;
}

export interface SelectClauses {
  readonly isDistinct?: boolean;
  /** They are named `c1`, `c2`, … */
  readonly outputs: readonly Sql[];
  /** Further outputs, each with its own `AS`. */
  readonly extraOutputs?: readonly Sql[];
  readonly from?: Sql | undefined;
  /** Conjuncts, in evaluation order. */
  readonly where?: readonly Sql[];
  readonly group?: readonly Sql[];
  readonly having?: Sql | undefined;
  readonly order?: readonly SortKey[];
  /** -1 means no limit. */
  readonly limit?: Sql | undefined;
  readonly offset?: Sql | undefined;
}

export function selectSql(clauses: SelectClauses): Sql {
  const { outputs, extraOutputs = [], from, where = [], group = [], having, order = [] } = clauses;
  const { limit, offset } = clauses;
  const named = (outputs.length === 0 ? [NULL] : outputs).map(
    (output, at) => sql`${output} AS ${outputName(at)}`,
  );
  const all = list([...named, ...extraOutputs]);
  const parts = [clauses.isDistinct ? sql`SELECT DISTINCT ${all}` : sql`SELECT ${all}`];
  if (from !== undefined) parts.push(sql`FROM ${from}`);
  if (where.length > 0) parts.push(sql`WHERE ${list(where, " AND ")}`);
  if (group.length > 0) parts.push(sql`GROUP BY ${list(group)}`);
  if (having !== undefined) parts.push(sql`HAVING ${having}`);
  if (order.length > 0) parts.push(orderBy(order));
  if (limit !== undefined || offset !== undefined) parts.push(sql`LIMIT ${limit ?? -1}`);
  if (offset !== undefined) parts.push(sql`OFFSET ${offset}`);
  return marked("select", list(parts, " "));
}

/** The first `count` outputs of a subquery, as the query around it names them. */
export const outputNames = (count: number): readonly Sql[] =>
  Array.from({ length: count }, (_, at) => outputName(at));

/** As in PostgreSQL, NULL sorts as the largest value by default. */
function orderBy(keys: readonly SortKey[]): Sql {
  const terms = keys.map(({ sql: key, isDescending, nulls }) => {
    const directed = isDescending ? sql`${key} DESC` : key;
    const isFirst = nulls === null ? isDescending : nulls === "first";
    return isFirst ? sql`${directed} NULLS FIRST` : sql`${directed} NULLS LAST`;
  });
  return sql`ORDER BY ${list(terms)}`;
}

export interface WindowClauses {
  readonly partition: readonly Sql[];
  readonly order: readonly SortKey[];
  readonly frame?: Sql | undefined;
}

export interface AggregateClauses {
  readonly isDistinct?: boolean;
  readonly order?: readonly SortKey[];
  readonly filter?: Sql | undefined;
  readonly over?: WindowClauses | undefined;
}

/** A call of an aggregate or window function. */
export function aggregateCall(
  name: string,
  args: readonly Sql[],
  { isDistinct, order = [], filter, over }: AggregateClauses = {},
): Sql {
  const inputs = isDistinct ? sql`DISTINCT ${list(args)}` : list(args);
  const sorted = order.length === 0 ? inputs : sql`${inputs} ${orderBy(order)}`;
  const plain = sql`${verbatim(over === undefined ? name : windowName(name))}(${sorted})`;
  const filtered = filter === undefined ? plain : sql`${plain} FILTER (WHERE ${filter})`;
  if (over === undefined) return marked("aggregate", filtered);
  const parts = [
    over.partition.length === 0 ? EMPTY : sql`PARTITION BY ${list(over.partition)}`,
    over.order.length === 0 ? EMPTY : orderBy(over.order),
    over.frame ?? EMPTY,
  ].filter((part) => part !== EMPTY);
  return marked("window", sql`${filtered} OVER (${list(parts, " ")})`);
}
