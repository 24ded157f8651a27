import Database from "better-sqlite3";
import Libsql from "libsql";
import { expect, it } from "vitest";
import { BLOB_SCHEMA, BLOB_STATEMENTS } from "../../../test/support/sqlite/blob-patterns.ts";
import { matchBlobsAsText, tablesOfPatterns, withoutConversions } from "./blob-patterns.ts";

function rewriterOn(db: Database.Database) {
  const columnsOf = (table: string) => {
    try {
      return db.prepare(`SELECT * FROM ${table}`).columns();
    } catch {
      return [];
    }
  };
  return (sql: string) => matchBlobsAsText(sql, tablesOfPatterns(sql)?.flatMap(columnsOf) ?? []);
}

it("gives the node's SQLite the results of a build that matches blobs", () => {
  const [own, real] = [new Database(), new Libsql(":memory:")];
  const rewrite = rewriterOn(own);
  for (const sql of BLOB_SCHEMA) {
    real.exec(sql);
    own.exec(rewrite(sql));
    expect(rewrite(rewrite(sql))).toBe(rewrite(sql));
  }
  const rowsOf = (db, sql: string, ...params) =>
    db
      .prepare(sql)
      .raw()
      .all(...params);
  for (const parameter of ["?", "?1", ":p"]) {
    const sql = `SELECT id FROM b WHERE v LIKE ${parameter}`;
    const pattern = Buffer.from("%keep%");
    const params = parameter === "?" ? [pattern] : { [parameter.slice(1)]: pattern };
    expect(rowsOf(own, rewrite(sql), params), sql).toEqual([[1], [3]]);
    expect(rowsOf(real, sql, params), sql).toEqual([[1], [3]]);
  }
  for (const sql of BLOB_STATEMENTS) {
    expect.soft(rowsOf(own, rewrite(sql)), sql).toEqual(rowsOf(real, sql));
    expect(withoutConversions(rewrite(sql))).toBe(sql);
  }
});

it.each([
  "SELECT v FROM b WHERE name GLOB ? OR b.name NOT LIKE :p OR lower(name) LIKE ?2",
  "SELECT * FROM f, b WHERE body LIKE '%abc%'",
  "SELECT * FROM (SELECT body AS x FROM f) WHERE x LIKE ?",
  "SELECT 'v LIKE 1', \"like\" FROM b -- v LIKE 1",
  "CREATE TABLE u (mail TEXT CHECK (mail LIKE '%@%'), picture BLOB)",
  "CREATE VIEW w AS SELECT * FROM b WHERE CAST(v AS TEXT) LIKE '%a%' OR (name) LIKE 'a'",
])("leaves %s as it is, so that indexes and definitions stay", (sql) => {
  const db = new Database().exec(
    "CREATE TABLE b (v BLOB, name TEXT); CREATE VIRTUAL TABLE f USING fts5 (body)",
  );
  expect(rewriterOn(db)(sql)).toBe(sql);
});
