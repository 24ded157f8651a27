import { SqlError, unsupported } from "../errors.ts";
import type { Select } from "../parser/ast.ts";
import { typeInfo } from "../types/types.ts";
import type { Query } from "./expressions.ts";
import { countNodes, EMPTY, list, type Sql, sql } from "./tree.ts";
import { unflattened } from "./volatile.ts";

/** A compiled common table expression. */
export interface NamedQuery {
  readonly name: string;
  /** Every reference to it is this node. */
  readonly sqlName: Sql;
  readonly columnList: Sql;
  readonly sql: Sql;
  readonly materialized: boolean | null;
  readonly isVolatile: boolean;
}

export const referencesIn = (query: Sql, sqlName: Sql): number =>
  countNodes(query, (node) => node === sqlName);

/**
 * A volatile query is evaluated once, and only as far as it is read. SQLite's materialization is
 * eager, so the query is inlined instead if the main query's FROM clause is its only use.
 */
export function definitionsOf(named: readonly NamedQuery[], body: Select["body"], main: Sql): Sql {
  const [source, ...others] = body.kind === "core" ? body.from : [];
  const onlyName = source?.kind === "relation" && others.length === 0 ? source.path[0]?.text : null;
  const all = list([main, ...named.map((one) => one.sql)]);
  const definitions = named.map((one) => {
    const isInlined =
      one.isVolatile && one.name === onlyName && referencesIn(all, one.sqlName) === 1;
    const isStored = one.isVolatile ? !isInlined : one.materialized;
    const how = isStored === null ? EMPTY : isStored ? sql`MATERIALIZED ` : sql`NOT MATERIALIZED `;
    const query = isInlined ? unflattened(one.sql) : one.sql;
    return sql`${one.sqlName}(${one.columnList}) AS ${how}(${query})`;
  });
  return list(definitions);
}

/** SQLite needs the reference to a recursive query directly in the FROM clause of its last term. */
export function checkRecursiveTerm(
  whole: Select,
  term: Query,
  self: Query,
  position: number,
): void {
  if (whole.order.length > 0 || whole.limit !== null || whole.offset !== null)
    throw unsupported("ORDER BY, LIMIT or OFFSET in a recursive query", position);
  if (whole.lock !== undefined) throw unsupported("FOR UPDATE in a recursive query", position);
  const isDirect = (node: Sql): boolean =>
    node === self.sql || (node.kind !== "select" && node.children.some(isDirect));
  const right = whole.body.kind === "combined" ? whole.body.right : whole;
  const isPlain = right.order.length === 0 && right.limit === null && right.offset === null;
  if (!isPlain || term.sql.kind !== "select" || !term.sql.children.some(isDirect))
    throw unsupported(
      "A recursive reference below a subquery, grouping, window or LIMIT",
      position,
    );
  if (referencesIn(term.sql, self.sql) > 1)
    throw new SqlError("42P19", "a recursive reference must not appear more than once", {
      position,
    });
  if (term.columns.length !== self.columns.length)
    throw new SqlError("42601", "each UNION query must have the same number of columns", {
      position,
    });
  for (const [at, { type }] of self.columns.entries())
    if (term.columns[at]?.type !== type)
      throw new SqlError(
        "42804",
        `recursive query column ${at + 1} has type ${typeInfo(type).displayName} in non-recursive term but another type overall`,
        { position, hint: "Cast the output of the non-recursive term to the correct type." },
      );
}
