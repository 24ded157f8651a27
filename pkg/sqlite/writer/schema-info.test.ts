import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { SchemaInfo } from "./schema-info.ts";

it("inspects only the changed objects, and finds what a full inspection finds", () => {
  const statements: unknown[] = [];
  const connection = new Database(":memory:", { verbose: (sql) => statements.push(sql) });
  for (let at = 0; at < 50; at += 1) connection.exec(`CREATE TABLE t${at} (a REFERENCES other)`);
  let schema = new SchemaInfo(connection);
  for (const sql of [
    "CREATE TABLE c (id INTEGER PRIMARY KEY REFERENCES t0 ON UPDATE CASCADE, at CHECK (date(at)))",
    "CREATE TRIGGER g AFTER INSERT ON t1 BEGIN INSERT OR FAIL INTO c (id) VALUES (changes()); END",
    "ALTER TABLE c RENAME TO d",
    "ALTER TABLE d RENAME at TO day",
    "DROP TRIGGER g; DROP TABLE d; CREATE TABLE d (id INTEGER PRIMARY KEY AUTOINCREMENT)",
  ]) {
    connection.exec(sql);
    statements.length = 0;
    schema = new SchemaInfo(connection, schema);
    schema.rowidCheck(["t1"]);
    expect(statements.length).toBeLessThan(10);
    expect(schema).toEqual(new SchemaInfo(connection));
  }
});
