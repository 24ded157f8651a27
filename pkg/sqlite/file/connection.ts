import Database from "better-sqlite3";
import { checkSqliteBinary } from "../../runtime/node/sqlite.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { regexp } from "./regexp.ts";

export { Database as NativeDatabase };
export type ColumnDefinition = Database.ColumnDefinition;
export type Connection = Database.Database;
export type Statement = Database.Statement<unknown[]>;

/** Under the preload, this package gets the substituted driver too. This option marks its own opens. */
export const IS_OWN: unique symbol = Symbol("own connection");

/** @param mode - `apply` is the writer's connection, whose functions depend on the format level */
export function connect(file: string, mode: "read" | "write" | "apply"): Connection {
  checkSqliteBinary();
  const options = { readonly: mode === "read", timeout: SQLITE_LIMITS.busyMs, [IS_OWN]: true };
  const connection = new Database(file, options);
  if (mode !== "apply") defineRegexp(connection);
  return connection;
}

export function defineRegexp(connection: Connection): void {
  connection.function("regexp", { deterministic: true, safeIntegers: true }, regexp);
}

export function withConnection<T>(file: string, use: (connection: Connection) => T): T {
  const connection = connect(file, "write");
  try {
    return use(connection);
  } finally {
    connection.close();
  }
}

/** Lets `use` compile and run statements that write `sqlite_schema`. */
export function withWritableSchema<T>(connection: Connection, use: () => T): T {
  connection.unsafeMode(true).exec("PRAGMA writable_schema = ON");
  try {
    return use();
  } finally {
    connection.exec("PRAGMA writable_schema = OFF").unsafeMode(false);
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
