import Database from "better-sqlite3";
import type { SqliteDatabase } from "../../../pkg/api/sqlite.ts";
import { sqliteFile } from "../../../pkg/data-dir/layout.ts";
import { SQLITE_KIND } from "../../../pkg/wiring/kinds/sqlite.ts";
import { sqlite as built } from "../../support/sqlite/cluster.ts";
import { type Driver, deleteRow } from "./driver.ts";

const migrations = ["CREATE TABLE items (key TEXT PRIMARY KEY, value TEXT)"];

export const sqlite: Driver<SqliteDatabase> = {
  name: "sqlite",
  kind: SQLITE_KIND,
  executesBeforeLogging: true,
  duplicateCode: "SQLITE_CONSTRAINT_PRIMARYKEY",
  // Its writer is always a worker thread, which only the built package can start.
  open: (_, source, options) => built.openSqlite(source, { migrations, ...options }),
  async put(writer, key, value, options) {
    const sql = "REPLACE INTO items VALUES (?, ?) RETURNING hex(randomblob(8)) AS token";
    const response = await writer.execute<{ token: string }>(sql, [key, value], options);
    return { receipt: { ...response, result: response.rows }, response };
  },
  insert: (node, key, value, options) =>
    node.execute("INSERT INTO items VALUES (?, ?)", [key, value], options),
  remove: (node, key) => node.execute("DELETE FROM items WHERE key = ?", [key]),
  async read(node, options) {
    const rows = await node.query("SELECT key, value FROM items", [], options);
    return Object.fromEntries(rows.map(({ key, value }) => [key, value]));
  },
  runScript: (node, script) => node.execute(script),
  putDirectly(dataDir, key, value) {
    const connection = new Database(sqliteFile({ dataDir }));
    connection.prepare("INSERT INTO items VALUES (?, ?)").run(key, value);
    connection.close();
  },
  corrupt: (node, _, key) => deleteRow(node.path, "DELETE FROM items WHERE key = ?", key),
  async stall(node) {
    const lockHolder = new Database(node.path).exec("BEGIN IMMEDIATE");
    return () => void lockHolder.close();
  },
};
