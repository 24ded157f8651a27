import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { createInternalTables } from "../file/metadata.ts";
import { classify } from "./classify.ts";
import { hideInternal } from "./hide-internal.ts";

it.each([
  "SELECT * FROM sqlite_master",
  "; /* x */ select count(*), (SELECT max(rootpage) FROM `sqlite_schema`) from 'sqlite_master';",
  'SELECT main.sqlite_master.name FROM"main"."SQLITE_MASTER" ORDER BY rowid DESC',
  "SELECT m.name, p.name AS c FROM sqlite_master m JOIN pragma_table_info(m.name) p",
  "SELECT name FROM sqlite_master UNION SELECT name FROM sqlite_temp_master",
  "WITH a AS (SELECT name FROM sqlite_master) SELECT *, 'sqlite_schema' FROM a",
  "WITH RECURSIVE n(i) AS (SELECT count(*) FROM sqlite_master UNION SELECT 0 FROM n) SELECT * FROM n",
  "SELECT name FROM pragma_table_list() ORDER BY 1",
  "SELECT name FROM pragma_table_list('t')",
  "PRAGMA table_list",
  "PRAGMA main.table_list",
])("%s gives the rows of a file without internal tables", (sql) => {
  const create = () => new Database(":memory:").exec("CREATE TABLE t (a UNIQUE)");
  const replica = create();
  createInternalTables(replica);
  const rows = replica.prepare(hideInternal(classify(sql)).sql).all();
  expect(new Set(rows)).toEqual(new Set(create().prepare(sql).all()));
});
