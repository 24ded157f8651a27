import { copyFileSync, renameSync, rmSync } from "node:fs";
import Database from "better-sqlite3";
import Libsql from "libsql";
import { expect, it, onTestFinished, vi } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { outcomeOf, Replica, sqlCommand } from "../../../test/support/sqlite/replica.ts";
import { Reader } from "../file/reader.ts";

const ROWS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000)";

function openAt(level: number) {
  const replica = new Replica();
  const log = new Entries();
  onTestFinished(() => replica.destroy());
  const raise = (to: number) => replica.apply([{ ...log.bytes(`{"level":${to}}`), kind: "level" }]);
  const run = (...batch: Parameters<typeof sqlCommand>) => {
    const outcome = outcomeOf(replica.apply([log.plain(sqlCommand(...batch))])[0]);
    return Array.isArray(outcome) ? outcome.at(-1)[2] : outcome;
  };
  raise(level);
  return { replica, raise, run };
}

function spyOnStatements(method: "get" | "run") {
  const connection = new Database(":memory:");
  onTestFinished(() => void connection.close());
  const spy = vi.spyOn(Object.getPrototypeOf(connection.prepare("SELECT 1")), method);
  onTestFinished(() => spy.mockRestore());
  return spy.mock;
}

it("evaluates the time of a default once for all rows", () => {
  const { run } = openAt(9);
  run("CREATE TABLE t (i, a DEFAULT CURRENT_TIMESTAMP, b DEFAULT (datetime('now', '+1 day')))");
  const { calls } = spyOnStatements("get");
  run(`${ROWS} INSERT INTO t (i) SELECT i FROM n`);
  expect(calls.length).toBeLessThan(50);
  expect(run("SELECT DISTINCT unixepoch(b) - unixepoch(a) FROM t")).toEqual([[86_400]]);
});

it("restores changes() for DDL only if that can read it", () => {
  const { run } = openAt(9);
  run("CREATE TABLE t (i)", `${ROWS} INSERT INTO t SELECT i FROM n`);
  const { results } = spyOnStatements("run");
  run("CREATE TABLE empty (v)");
  expect(results.reduce((sum, { value }) => sum + value.changes, 0)).toBeLessThan(50);
  run("CREATE VIEW v AS SELECT changes()");
  expect(run("CREATE TABLE c AS SELECT * FROM v", "SELECT * FROM c")).toEqual([[1_000]]);
});

it("matches REGEXP as libSQL does, in reads and in writes", () => {
  const { run, replica } = openAt(10);
  const oracle = new Libsql(":memory:");
  const reader = new Reader(replica.file);
  onTestFinished(() => void [oracle.close(), reader.connection.close()]);
  const values =
    "('a'), ('Ab-c'), ('ö😀'), (''), (12), (1.0), ('a@b.c'), ('(?'), (NULL), (char(97, 10))";
  const sql = `SELECT column1 REGEXP ? FROM (VALUES ${values})`;
  const patterns = String.raw`a ^a$ ^..$ \d{2} \.0 \w@ ^(a|12)$ [^a-z] [(?] \bc`;
  for (const pattern of patterns.split(" ")) {
    const expected = oracle.prepare(sql).raw().all([pattern]);
    expect(run({ sql, params: [pattern] }), pattern).toEqual(expected);
    expect(reader.query(sql, [pattern], true), pattern).toEqual(expected);
  }
  expect(run(String.raw`SELECT 'A-@' REGEXP '(?i)a\-\@'`)).toEqual([[1]]);
  for (const pattern of String.raw`( [[:alpha:]] \Aa \p{L} a(?i:b) (?<n>a)`.split(" "))
    expect(run({ sql, params: [pattern] })).toContain(
      `SQLITE_ERROR: the REGEXP pattern ${pattern}`,
    );
});

it("has REGEXP in writes and in the schema from level 10", async () => {
  const { run, raise, replica } = openAt(9);
  expect(run("SELECT 'a' REGEXP 'a'")).toContain("no such function");
  raise(10);
  run("CREATE TABLE t (v CHECK (v REGEXP '^a'))", "CREATE INDEX i ON t (v REGEXP 'b')");
  replica.restart();
  expect(run("INSERT INTO t VALUES ('b')")).toContain("CHECK constraint failed");
  expect(run("INSERT INTO t VALUES ('ab') RETURNING v")).toEqual([["ab"]]);
  const other = openAt(10).replica;
  await other.restoreFrom(replica);
  expect(await other.checksums()).toBe(await replica.checksums());
});

it.each(["", "-wal", "-shm"])("neither applies nor syncs once main.db%s is gone", (suffix) => {
  const removed = openAt(10);
  rmSync(removed.replica.file + suffix);
  expect(() => removed.run("CREATE TABLE t (v)")).toThrow(`main.db${suffix} was removed`);
  const { file, writer } = openAt(10).replica;
  copyFileSync(file + suffix, `${file}.copy`);
  renameSync(`${file}.copy`, file + suffix);
  expect(() => writer.flush()).toThrow("removed or replaced");
});
