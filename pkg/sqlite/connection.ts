import Database from "better-sqlite3";
import { checkSqliteBinary } from "../runtime/node/sqlite.js";
import { SQLITE_LIMITS } from "./limits.js";

export type Connection = Database.Database;
export type Statement = Database.Statement<unknown[]>;

export function connect(file: string, mode: "read" | "write"): Connection {
  checkSqliteBinary();
  return new Database(file, { readonly: mode === "read", timeout: SQLITE_LIMITS.busyMs });
}

export function withConnection<T>(file: string, use: (connection: Connection) => T): T {
  const connection = connect(file, "write");
  try {
    return use(connection);
  } finally {
    connection.close();
  }
}

export function selectAll<T>(connection: Connection, sql: string, ...params: unknown[]): T[] {
  return connection.prepare(sql).all(params) as T[];
}

/** The first column of every row. */
export function selectColumn<T>(connection: Connection, sql: string, ...params: unknown[]): T[] {
  return connection.prepare(sql).pluck().all(params) as T[];
}

export function libraryVersion(): string {
  return withConnection(":memory:", (one) => selectColumn(one, "SELECT sqlite_version()").join());
}
