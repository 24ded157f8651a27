import { unsupported } from "../errors.js";
import type { Table } from "./scope.js";
import type { Typed } from "./typed.js";

const VOLATILE_CALL = /\b_(?:random|gen_random_uuid|nextval)\(/;

/** Whether generated SQL may give another value each time it is evaluated. */
export const isVolatile = (sql: string): boolean => VOLATILE_CALL.test(sql);

/**
 * Makes a call of a volatile function depend on a column of each table. Without that, SQLite
 * evaluates it once per row of the outermost table of a join, and once per statement in a generated subquery.
 */
export function perRow(name: string, call: Typed, tables: readonly Table[]): Typed {
  if (!isVolatile(`_${name}(`)) return call;
  const columns = tables.flatMap(({ fields: [first] }) => (first ? `typeof(${first.sql})` : []));
  if (columns.length === 0) return call;
  const separator = call.sql.endsWith("()") ? "" : ", ";
  return { ...call, sql: `${call.sql.slice(0, -1)}${separator}${columns.join(", ")})` };
}

/** Stops SQLite from flattening a volatile subquery, which would repeat the call for each use of its column. */
export const unflattened = (sql: string): string =>
  isVolatile(sql) ? `SELECT * FROM (${sql}) LIMIT -1 OFFSET 0` : sql;

/** SQLite would compute `count(*)` and window functions over the rows of a generated subquery. */
export function checkFitsSubquery({ sql }: Typed, place: string, position: number): void {
  if (/\bcount\(\*\)|\) OVER \(/.test(sql.replace(/'[^']*'|\(SELECT _only_one.*/gs, "")))
    throw unsupported(
      `count(*) or a window function ${place}`,
      position,
      "compute it in a subquery",
    );
}

/** A FROM item of one row that evaluates `value` once, and the column that holds the result. */
export const evaluatedOnce = (value: Typed): { readonly from: string; readonly column: Typed } => ({
  from: `(SELECT ${value.sql} AS _once LIMIT -1 OFFSET 0)`,
  column: { ...value, sql: "_once" },
});
