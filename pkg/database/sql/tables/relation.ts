import type { Relation } from "../compile/relations.ts";
import { type Column, quoteText } from "../compile/typed.ts";
import {
  indexesOf,
  isInexactNumeric,
  type TableColumn,
  type TableDefinition,
} from "./definition.ts";

/**
 * Returns the name of the SQLite table that holds a keyspace. This name and the column expressions
 * of `itemOf` must exactly match the tables and index expressions that the storage layer creates,
 * or SQLite does not use the indexes.
 */
export const tableOf = (keyspace: string): string => `rows_${keyspace}`;
const itemOf = (data: string, ordinal: number) =>
  `iif(json_valid(${data}), json_extract(${data}, '$[${ordinal}]'), NULL)`;

/**
 * Returns the SQLite expressions that extract each column from an encoded row.
 * @param data - an SQL expression for the encoded row
 */
const columnsOf = ({ columns }: TableDefinition, data: string) =>
  columns.map((column, at) => {
    const { missingValue } = column;
    const item =
      missingValue === undefined
        ? itemOf(data, at)
        : `iif(json_array_length(${data}) > ${at}, ${itemOf(data, at)}, json_extract(${quoteText(`[${missingValue}]`)}, '$[0]'))`;
    return `${decoded(item, column)} AS c${at + 1}`;
  });

function decoded(item: string, column: TableColumn): string {
  if (column.type === "bytea") return `unhex(${item})`;
  if (column.type === "jsonb") return `_stored_jsonb(${item})`;
  if (column.type === "numeric[]") return `_stored_numerics(${item})`;
  return isInexactNumeric(column) ? `_stored_numeric(${item}, ${column.modifiers[1] ?? 0})` : item;
}

/** Hidden columns that UPDATE and DELETE read: the row key and the encoded row. */
export const ROW_KEY = "\0key";
export const ROW_DATA = "\0data";
const ROW_COLUMNS: readonly Column[] = [
  { name: ROW_KEY, type: "text" },
  { name: ROW_DATA, type: "text" },
];

/**
 * A table as a relation for queries.
 * @param isChanged - the transaction has uncommitted rows in a temporary table, which overlay the
 * snapshot
 */
export function tableRelation(table: TableDefinition, isChanged: boolean): Relation {
  // SQLite materializes and indexes the union with uncommitted rows itself.
  const rowKey = isChanged || table.columns.length === 0 ? undefined : "row_key";
  const hiddenColumnSql = rowKey === undefined ? [] : [`r.key AS ${rowKey}`];
  const parts = { hiddenColumnSql, hiddenColumns: [], lockFilter: "" };
  return { ...relationOf(table, isChanged, parts), rowKey };
}

/**
 * A table as a relation, with the hidden row key and data columns appended.
 * @param skipsLocked - skip rows that other transactions have locked
 */
export function targetRelation(
  table: TableDefinition,
  isChanged: boolean,
  skipsLocked = false,
): Relation {
  const [first, second] = [1, 2].map((ordinal) => table.columns.length + ordinal);
  const hiddenColumnSql = [`r.key AS c${first}`, `r.data AS c${second}`];
  const lockFilter = skipsLocked ? ` AND _is_free(${quoteText(table.keyspace)}, r.key)` : "";
  return relationOf(table, isChanged, { hiddenColumnSql, hiddenColumns: ROW_COLUMNS, lockFilter });
}

function relationOf(
  table: TableDefinition,
  isChanged: boolean,
  {
    hiddenColumnSql,
    hiddenColumns,
    lockFilter,
  }: {
    readonly hiddenColumnSql: readonly string[];
    readonly hiddenColumns: readonly Column[];
    /**
     * An SQL fragment that excludes committed rows locked by other transactions, for `SKIP LOCKED`;
     * otherwise empty.
     */
    readonly lockFilter: string;
  },
): Relation {
  const all = [...columnsOf(table, "r.data"), ...hiddenColumnSql];
  const list = all.length === 0 ? "NULL AS c1" : all.join(", ");
  const [rows, own] = [tableOf(table.keyspace), `own_${table.keyspace}`];
  const isValid = `_sound_row(${quoteText(table.keyspace)}, r.key, r.data, r.version, r.hash)`;
  const committed = `SELECT ${list} FROM ${rows} r WHERE ${isValid}${lockFilter}`;
  return {
    name: table.name,
    schema: table.schema,
    columns: [...table.columns, ...hiddenColumns],
    sql: isChanged
      ? `${committed} AND r.key NOT IN (SELECT key FROM ${own})
         UNION ALL SELECT ${list} FROM ${own} r WHERE r.data IS NOT NULL AND _watch(r.key)`
      : committed,
    keys: [...new Set(indexesOf(table).flatMap(({ columns }) => columns.slice(0, 1)))]
      .filter((ordinal) => table.columns[ordinal]?.missingValue === undefined)
      .map((ordinal) => ordinal + 1),
    isWatched: true,
    table,
    definition: table,
    isChanged,
  };
}

/**
 * An extra value appended to a row that ON CONFLICT DO UPDATE updated. RETURNING exposes it as a
 * nonzero `xmax`, which PostgreSQL clients use to distinguish an update from an insert.
 */
export const UPDATED_MARKER = "1";

/** A relation over a parameter that holds a JSON array of the table's encoded rows. */
export function parameterRelation(table: TableDefinition, parameter: string): Relation {
  const ordinal = table.columns.length;
  const wasUpdated = `coalesce(json_extract(r.value, '$[${ordinal}]'), 0) AS c${ordinal + 1}`;
  const list = [...columnsOf(table, "r.value"), wasUpdated].join(", ");
  const sql = `SELECT ${list} FROM json_each(${parameter}) r`;
  return {
    name: table.name,
    columns: table.columns,
    sql,
    keys: [],
    isWatched: false,
    xmax: ordinal,
  };
}
