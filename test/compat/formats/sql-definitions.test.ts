import Sqlite from "better-sqlite3";
import { it, onTestFinished } from "vitest";
import { openSqlFixture } from "../../support/sql/sql-fixture.ts";
import { expectFixture } from "./fixture.ts";

const TABLE = `CREATE TABLE t (id serial PRIMARY KEY, email text, parent int REFERENCES t ON DELETE RESTRICT)`;

const LEVEL_6 = [
  "CREATE SEQUENCE s START 10 INCREMENT -2 MAXVALUE 10 OWNED BY t.parent",
  "CREATE UNIQUE INDEX roots ON t (email) WHERE parent IS NULL",
  "CREATE UNIQUE INDEX folded ON t (lower(email) DESC, id)",
  "ALTER TABLE t ADD UNIQUE NULLS NOT DISTINCT (parent)",
  "ALTER SEQUENCE t_id_seq RENAME TO ids",
];

/** The stored rows of every keyspace except the index declarations, with generated names masked. */
function storedRows(path: string): Record<string, string> {
  const store = new Sqlite(path, { readonly: true });
  onTestFinished(() => void store.close());
  const tables = "SELECT name FROM sqlite_schema WHERE name GLOB 'rows_[stu]*' AND type = 'table'";
  const rows = (store.prepare(tables).pluck().all() as string[]).flatMap((table) =>
    store.prepare(`SELECT '${table} ' || key || ' ' || data FROM ${table}`).pluck().all(),
  ) as string[];
  const masked = rows.map((row) => row.replace(/([tu])[0-9a-z]{11}[0-9a-f]{10}/g, "$1…")).sort();
  return Object.fromEntries(masked.map((row, at) => [`row ${at + 1}`, row]));
}

it("SQL sequences and computed index keys of format level 6 keep their bytes", async () => {
  const sql = await openSqlFixture([], undefined, 6);
  onTestFinished(() => sql.close());
  sql.run(
    [
      TABLE,
      ...LEVEL_6,
      "INSERT INTO t (email) VALUES ('Ada')",
      "SELECT setval('s', 4, false)",
    ].join(";"),
  );
  expectFixture("sql-definitions", storedRows(sql.path));
});
