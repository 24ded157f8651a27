import type { Table } from "./scope.ts";
import {
  call,
  countNodes,
  hasTrait,
  isVolatileCall,
  list,
  rewrite,
  type Sql,
  sql,
  TRAIT,
  verbatim,
} from "./tree.ts";
import type { Typed } from "./typed.ts";

/** Whether generated SQL may give another value each time it is evaluated. */
export const isVolatile = (node: Sql): boolean => hasTrait(node, TRAIT.volatile);

/**
 * Makes a call of a volatile function depend on a column of each table. Without that, SQLite
 * evaluates it once per row of the outermost table of a join, and once per statement in a generated subquery.
 */
export function perRow(value: Typed, tables: readonly Table[]): Typed {
  const node = value.sql;
  if (!isVolatileCall(node)) return value;
  // The CASE creates the dependency without evaluating the column.
  const columns = tables.map(({ anchor }) => sql`CASE WHEN 0 THEN ${anchor} ELSE '' END`);
  return { ...value, sql: call(node.value, ...node.children, ...columns) };
}

/**
 * Makes SQLite evaluate each output of a volatile subquery once per row. The OFFSET prevents
 * flattening, which would repeat a call for each use of its column, and the CTE prevents the
 * removal of unused columns.
 */
export const unflattened = (query: Sql): Sql =>
  isVolatile(query)
    ? sql`WITH v AS NOT MATERIALIZED (${query}), w AS NOT MATERIALIZED (SELECT * FROM v LIMIT -1 OFFSET 0) SELECT * FROM w`
    : query;

/** Operands above this many nodes are not repeated, so that nesting cannot multiply them. */
const REPEATED_NODES_MAX = 1_000;

/**
 * SQL evaluates an operand once, but its translation may name it several times. Those operands are
 * computed by a subquery of one row.
 */
export function withOperandsOnce(result: Sql, operands: readonly Sql[]): Sql {
  const repeated = operands.filter(
    (operand) =>
      (isVolatile(operand) || operand.size > REPEATED_NODES_MAX) &&
      countNodes(result, (node) => node === operand) > 1,
  );
  if (repeated.length === 0) return result;
  const nameOf = (operand: Sql) => verbatim(`_once${repeated.indexOf(operand)}`);
  const body = rewrite(result, (node) => (repeated.includes(node) ? nameOf(node) : undefined));
  const row = list(repeated.map((operand) => sql`${operand} AS ${nameOf(operand)}`));
  return sql`(SELECT ${body} FROM (SELECT ${row} LIMIT -1 OFFSET 0))`;
}
