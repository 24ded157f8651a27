import { sqlString } from "../../../../pkg/database/transfer/quoting.ts";
import { SqlStatementSplitter } from "../../../../pkg/database/transfer/script/sql-splitter.ts";
import type { SqlConnection } from "./sql-connection.ts";
import { SqliteSplitter } from "./sqlite-splitter.ts";

export type Splitter = Pick<SqlStatementSplitter, keyof SqlStatementSplitter>;
export type ShellConnection = Pick<SqlConnection, "run" | "cancel" | "close" | "isInTransaction">;

/** What the shell must know of a node's SQL. */
export interface Dialect {
  readonly relations: string;
  columnsOf(name: string): string;
  newSplitter(): Splitter;
}

export const POSTGRESQL: Dialect = {
  relations: `SELECT table_schema AS schema, table_name AS name, lower(table_type) AS type
  FROM information_schema.tables WHERE table_schema NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2`,
  columnsOf: (
    name,
  ) => `SELECT attname AS name, format_type(atttypid, atttypmod) AS type, NOT attnotnull AS nullable
   FROM pg_attribute WHERE attrelid = ${sqlString(name)}::regclass AND NOT attisdropped ORDER BY attnum`,
  newSplitter: () => new SqlStatementSplitter(),
};

export const SQLITE: Dialect = {
  relations: "SELECT name, type FROM sqlite_schema WHERE type IN ('table', 'view') ORDER BY 1",
  columnsOf: (name) =>
    `SELECT name, type, NOT "notnull" AS nullable FROM pragma_table_xinfo('${name.replaceAll("'", "''")}')`,
  newSplitter: () => new SqliteSplitter(),
};
