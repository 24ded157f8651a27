/**
 * The adjacency indexes hold the local keys of nodes, not their ids. An equality on `from_id` or
 * `to_id` therefore gets a redundant condition on the key, which SQLite can look up. An unknown id
 * gives a NULL key, so the conjunction has the value of the equality, also under NOT.
 */
import type { Table } from "./scope.js";
import type { Typed } from "./typed.js";
import { isVolatile } from "./volatile.js";

type Operand = Pick<Typed, "sql" | "nodeKey">;

export interface KeyedSelect {
  readonly sql: string;
  /** Positions, from 1, of the columns that hold a node's id. `k2` holds the key for `c2`. */
  readonly nodeIds?: readonly number[] | undefined;
}

/** Gives the fields of a FROM item the key columns that its select returns. */
export function withNodeKeys(table: Table, alias: string, nodeIds: KeyedSelect["nodeIds"]): Table {
  const fields = table.fields.map((field, at) =>
    nodeIds?.includes(at + 1) ? { ...field, nodeKey: `${alias}.k${at + 1}` } : field,
  );
  return { ...table, fields };
}

const keyOf = (id: string): string => `(SELECT key FROM nodes WHERE id = ${id})`;

/** @param equality - `left = right` */
export function withKeyEquality(equality: string, left: Operand, right: Operand): string {
  const lookup = ({ nodeKey }: Operand, other: Operand): readonly string[] =>
    nodeKey === undefined || isVolatile(other.sql) ? [] : [`${nodeKey} = ${keyOf(other.sql)}`];
  const lookups = [...lookup(left, right), ...lookup(right, left)];
  return lookups.length === 0 ? equality : `(${[equality, ...lookups].join(" AND ")})`;
}

/** @param membership - `value IN (ids)` */
export function withKeyInList(membership: string, value: Operand, ids: readonly string[]): string {
  if (value.nodeKey === undefined) return membership;
  const rows = ids.map((id) => `(${id})`).join(", ");
  return withKeyInQuery(membership, value, `SELECT column1 AS c1 FROM (VALUES ${rows})`);
}

/**
 * @param membership - `value IN (ids)`
 * @param ids - a select with the column `c1`
 */
export function withKeyInQuery(membership: string, { nodeKey }: Operand, ids: string): string {
  if (nodeKey === undefined || isVolatile(ids)) return membership;
  return `(${membership} AND ${nodeKey} IN (SELECT ${keyOf("ids.c1")} FROM (${ids}) AS ids))`;
}
