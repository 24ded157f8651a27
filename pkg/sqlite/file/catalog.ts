/** Queries about the application's schema. */

import { INTERNAL_PREFIX } from "../sql/local-state.ts";
import { quoteName, tokenize } from "../sql/tokens.ts";
import { type Connection, selectAll, selectColumn } from "./connection.ts";

export const ROWID_MAX = "9223372036854775807";

export interface SchemaObject {
  readonly type: "table" | "index" | "view" | "trigger";
  readonly name: string;
  readonly tableName: string;
  readonly sql: string;
}

export interface StoredTable {
  readonly name: string;
  /** An expression for the rowid. Undefined if there is none, or columns hide all its names. */
  readonly rowid: string | undefined;
  /** Quoted, without generated columns. */
  readonly columns: readonly string[];
}

const OF_APPLICATION = `name NOT GLOB '${INTERNAL_PREFIX}*' AND name NOT GLOB 'sqlite_stat[1-4]'`;

export function schemaObjects(connection: Connection): SchemaObject[] {
  return selectAll(
    connection,
    `SELECT type, name, tbl_name AS tableName, sql FROM main.sqlite_schema
     WHERE sql IS NOT NULL AND ${OF_APPLICATION} ORDER BY name, type`,
  );
}

/** Runs a pragma about a table or index. An application's table could hide its function. */
export function describeObject<T>(connection: Connection, pragma: string, name: string): T[] {
  return connection.pragma(`main.${pragma}(${quoteName(name)})`) as T[];
}

export interface ColumnInfo {
  readonly name: string;
  readonly hidden: number;
  readonly pk: number;
}

/** The tables that have a B-tree, which includes the shadow tables of virtual tables. */
export function storedTables(connection: Connection): StoredTable[] {
  return storedTableNames(connection).map((name) => describeTable(connection, name));
}

function storedTableNames(connection: Connection): string[] {
  return selectColumn<string>(
    connection,
    `SELECT name FROM main.sqlite_schema
     WHERE type = 'table' AND rootpage > 0 AND ${OF_APPLICATION} ORDER BY name`,
  );
}

export function describeTable(connection: Connection, name: string): StoredTable {
  const columns = describeObject<ColumnInfo>(connection, "table_xinfo", name);
  const hasRowid = describeObject(connection, "index_info", name).length === 0;
  const alias = ["rowid", "_rowid_", "oid"].find((one) =>
    columns.every((column) => column.name.toLowerCase() !== one),
  );
  return {
    name,
    rowid: hasRowid ? alias : undefined,
    columns: columns.filter(({ hidden }) => hidden === 0).map((column) => quoteName(column.name)),
  };
}

/**
 * Checks the structure of the file. Other findings of `quick_check`, such as a violated constraint,
 * are equal on all replicas, so a snapshot would not repair them.
 */
export function findCorruption(connection: Connection): string | undefined {
  try {
    const [finding] = selectColumn<string>(connection, "PRAGMA quick_check(1)");
    return finding?.startsWith("***") ? finding.replaceAll("\n", " ") : undefined;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "SQLITE_CORRUPT" || code === "SQLITE_NOTADB") return message;
    if (code === "SQLITE_ERROR" || code === "SQLITE_CORRUPT_VTAB") return undefined;
    throw error;
  }
}

/** The module of a virtual table, in lower case. Empty for any other object. */
export function moduleOf({ sql }: SchemaObject): string {
  if (!sql.startsWith("CREATE VIRTUAL")) return "";
  const tokens = tokenize(sql);
  return tokens[tokens.findIndex(({ word }) => word === "using") + 1]?.name ?? "";
}
