import type { Table } from "./scope.js";
import type { Typed } from "./typed.js";

const VOLATILE_CALL = /\b_(?:random|gen_random_uuid|nextval)\(/;

/** Whether generated SQL may give another value each time it is evaluated. */
export const isVolatile = (sql: string): boolean => VOLATILE_CALL.test(sql);

/**
 * Makes a call of `random()` or `gen_random_uuid()` depend on a column of each table. Without that, SQLite
 * evaluates it once per row of the outermost table of a join, and once per statement in a generated subquery.
 */
export function perRow(call: Typed, tables: readonly Table[]): Typed {
  if (call.sql !== "_random()" && call.sql !== "_gen_random_uuid()") return call;
  const columns = tables.flatMap(({ fields: [first] }) => (first ? `typeof(${first.sql})` : []));
  return { ...call, sql: `${call.sql.slice(0, -1)}${columns.join(", ")})` };
}

/** Stops SQLite from flattening a volatile subquery, which would repeat the call for each use of its column. */
export const unflattened = (sql: string): string =>
  isVolatile(sql) ? `SELECT * FROM (${sql}) LIMIT -1 OFFSET 0` : sql;
