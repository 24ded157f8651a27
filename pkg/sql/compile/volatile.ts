import { unsupported } from "../errors.js";
import { VOLATILE_FUNCTIONS } from "../functions/session-calls.js";
import type { Table } from "./scope.js";
import type { Typed } from "./typed.js";

const VOLATILE_CALL = new RegExp(`\\b_(?:${VOLATILE_FUNCTIONS.join("|")})\\(`);

/** Whether generated SQL may give another value each time it is evaluated. */
export const isVolatile = (sql: string): boolean => VOLATILE_CALL.test(sql);

/**
 * Makes a call of a volatile function depend on a column of each table. Without that, SQLite
 * evaluates it once per row of the outermost table of a join, and once per statement in a generated subquery.
 */
export function perRow(call: Typed, tables: readonly Table[]): Typed {
  if (call.sql.search(VOLATILE_CALL) !== 0) return call;
  // The CASE creates the dependency without evaluating the column.
  const columns = tables.map(({ anchor }) => `CASE WHEN 0 THEN ${anchor} ELSE '' END`);
  if (columns.length === 0) return call;
  const separator = call.sql.endsWith("()") ? "" : ", ";
  return { ...call, sql: `${call.sql.slice(0, -1)}${separator}${columns.join(", ")})` };
}

/**
 * Makes SQLite evaluate each output of a volatile subquery once per row. The OFFSET prevents
 * flattening, which would repeat a call for each use of its column, and the CTE prevents the
 * removal of unused columns.
 */
export const unflattened = (sql: string): string =>
  isVolatile(sql)
    ? `WITH v AS NOT MATERIALIZED (${sql}), w AS NOT MATERIALIZED (SELECT * FROM v LIMIT -1 OFFSET 0) SELECT * FROM w`
    : sql;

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
