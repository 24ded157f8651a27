/**
 * The adjacency indexes hold the local keys of nodes, not their ids. An equality on `from_id` or
 * `to_id` therefore gets a redundant condition on the key, which SQLite can look up. An unknown id
 * gives a NULL key, so the conjunction has the value of the equality, also under NOT.
 */

import type { Table } from "./scope.ts";
import { chain, columnRef, infix, list, type Sql, sql } from "./tree.ts";
import type { Typed } from "./typed.ts";
import { isVolatile } from "./volatile.ts";

type Operand = Pick<Typed, "sql" | "nodeKey">;

export interface KeyedSelect {
  readonly sql: Sql;
  /** Positions, from 1, of the columns that hold a node's id. `k2` holds the key for `c2`. */
  readonly nodeIds?: readonly number[] | undefined;
}

/** Gives the fields of a FROM item the key columns that its select returns. */
export function withNodeKeys(table: Table, alias: string, nodeIds: KeyedSelect["nodeIds"]): Table {
  const fields = table.fields.map((field, at) =>
    nodeIds?.includes(at + 1) ? { ...field, nodeKey: columnRef(alias, `k${at + 1}`) } : field,
  );
  return { ...table, fields };
}

const keyOf = (id: Sql): Sql => sql`(SELECT key FROM nodes WHERE id = ${id})`;

/** @param equality - `left = right` */
export function withKeyEquality(equality: Sql, left: Operand, right: Operand): Sql {
  const lookup = ({ nodeKey }: Operand, other: Operand): readonly Sql[] =>
    nodeKey === undefined || isVolatile(other.sql) ? [] : [infix(nodeKey, "=", keyOf(other.sql))];
  return chain("AND", [equality, ...lookup(left, right), ...lookup(right, left)]);
}

/** @param membership - `value IN (ids)` */
export function withKeyInList(membership: Sql, value: Operand, ids: readonly Sql[]): Sql {
  if (value.nodeKey === undefined) return membership;
  const rows = list(ids.map((id) => sql`(${id})`));
  return withKeyInQuery(membership, value, sql`SELECT column1 AS c1 FROM (VALUES ${rows})`);
}

/**
 * @param membership - `value IN (ids)`
 * @param ids - a select with the column `c1`
 */
export function withKeyInQuery(membership: Sql, { nodeKey }: Operand, ids: Sql): Sql {
  if (nodeKey === undefined || isVolatile(ids)) return membership;
  return sql`(${membership} AND ${nodeKey} IN (SELECT ${keyOf(sql`ids.c1`)} FROM (${ids}) AS ids))`;
}
