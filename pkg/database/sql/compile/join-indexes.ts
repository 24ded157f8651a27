/** Makes SQLite use an index for each inner loop of a join. */
import type { Table } from "./scope.ts";
import {
  columnRef,
  infix,
  isSameSql,
  list,
  rewrite,
  type Sql,
  someNode,
  sql,
  tableOfColumn,
  verbatim,
} from "./tree.ts";
import { isVolatile } from "./volatile.ts";

function hasLookup(clause: Sql, keys: readonly Sql[]): boolean {
  const isKey = (operand: Sql) => keys.some((key) => isSameSql(key, operand));
  return someNode(
    clause,
    ({ kind, value, children }) => kind === "operator" && value === "=" && children.some(isKey),
  );
}

/**
 * Unless an equality can use an index, SQLite would rescan a flattened relation for each row of the
 * preceding ones. A LIMIT prevents flattening, so it materializes the rows and indexes them.
 */
export function materializeUnindexed(
  { sql: from, items }: { readonly sql: Sql; readonly items: readonly Table[] },
  where: readonly Sql[],
): Sql {
  const isIndexed = (keys: readonly Sql[]) => [from, ...where].some((one) => hasLookup(one, keys));
  const scanned = items
    .slice(1)
    .flatMap(({ stored }) => (stored === undefined || isIndexed(stored.keys) ? [] : stored.query));
  if (scanned.length === 0) return from;
  return rewrite(from, (node) => (scanned.includes(node) ? sql`${node} LIMIT -1` : undefined));
}

/**
 * A table's indexes are on expressions, which SQLite does not recognize on the right side of a LEFT
 * JOIN. The row key is a plain column, so a subquery looks up the keys of the matching rows.
 * @returns redundant conditions to add to the ON clause
 */
export function leftJoinLookups({ stored, anchor }: Table, on: readonly Sql[]): readonly Sql[] {
  if (stored?.rowKey === undefined) return [];
  const lookups = on.filter((one) => hasLookup(one, stored.keys) && !isVolatile(one));
  if (lookups.length === 0) return [];
  // The subquery reuses the alias, so that the conditions refer to its rows.
  const alias = tableOfColumn(anchor);
  const key = columnRef(alias, stored.rowKey);
  const from = sql`(${stored.query}) AS ${verbatim(alias)}`;
  return [infix(key, "IN", sql`(SELECT ${key} FROM ${from} WHERE ${list(lookups, " AND ")})`)];
}
