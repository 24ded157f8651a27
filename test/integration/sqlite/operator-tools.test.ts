import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { createClient } from "@libsql/client";
import Database from "better-sqlite3";
import Libsql from "libsql";
import { expect, it } from "vitest";
import type { LogLine } from "../../harness/embedded-cluster.ts";
import { requires } from "../../harness/prerequisites.ts";
import { run } from "../../support/nornicctl.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { execute, pipeline } from "../../support/sqlite/hrana.ts";

const ADMIN = { "admin.addr": "127.0.0.1:0", memory_bytes: String(256 * 2 ** 20) };
const NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
const SCRIPT = `CREATE TABLE t (v, g AS (typeof(v))); -- a comment;
  CREATE TABLE "é log" (id INTEGER PRIMARY KEY AUTOINCREMENT, [a;b]);
  CREATE TRIGGER logged AFTER INSERT ON t BEGIN
    INSERT INTO "é log" VALUES (NULL, new.v);
  END; /* a ;
  comment */
  INSERT INTO t VALUES (0), (NULL), (0.1), (1.0), (9e999), (-9223372036854775808), (x'00ff'), ('it''s;
  ž'), ('a' || char(0, 13, 10)), (CAST(x'ff' AS TEXT)), ('banana');
  DELETE FROM t WHERE v = 0;
  CREATE TABLE w (a COLLATE NOCASE, b, PRIMARY KEY (a COLLATE BINARY, b DESC)) WITHOUT ROWID;
  ${NUMBERS} INSERT INTO w SELECT iif(i % 2, 'a', 'A'), iif(i % 3, i, '' || i) FROM n LIMIT 200;
  CREATE VIRTUAL TABLE f USING fts5(v, content = t);
  INSERT INTO f (rowid, v) SELECT rowid, v FROM t WHERE v = 'banana';
  CREATE VIEW found AS SELECT v FROM f('banana');
  PRAGMA user_version = 7`;

function contentOf(file: Database.Database): unknown[] {
  const queries = [
    "rowid, *, hex(v) FROM t",
    '* FROM "é log"',
    "* FROM w",
    "* FROM found",
    "* FROM sqlite_sequence",
    "* FROM pragma_user_version",
    "name, sql FROM sqlite_schema ORDER BY 1",
  ];
  return queries.map((sql) => file.prepare(`SELECT ${sql}`).safeIntegers().all());
}

it(
  "lets an operator query, dump, measure and unblock a node with a Hrana listener",
  requires("sqlite3"),
  async () => {
    const lines: LogLine[] = [];
    const settings = {
      ...ADMIN,
      "hrana.addr": "127.0.0.1:0",
      "query.timeout": "2s",
      "query.slow_threshold": "1s",
    };
    const db = await open({ dataDir: scratchDirectory(), settings }, lines);
    const url = String(db.hranaUrl);
    const admin = String(db.replicator.adminUrl());
    const ctl = async (...args: string[]) => {
      const { exit, out, err } = await run(args, { NORNICDB_ENDPOINT: admin });
      if (exit !== 0) throw new Error(err);
      return out;
    };
    await ctl("sql", SCRIPT);
    expect(
      await ctl("sql", "--endpoint", url, "--format", "csv", "SELECT v, 2 AS n FROM found"),
    ).toMatch(/^v,n\s+banana,2\s+$/);
    await expect(ctl("sql", "SELECT 1;\nSELECT x")).rejects.toThrow(/no such column.*line 2/s);

    const file = path.join(scratchDirectory(), "dump.sql");
    await expect(ctl("export", `${file}.jsonl`)).rejects.toThrow("nornicctl export dump.sql");
    await ctl("export", file);
    execFileSync("sqlite3", ["-bail", `${file}.db`], { input: readFileSync(file) });
    const loaded = new Database(readFileSync(`${file}.db`));
    expect(contentOf(loaded)).toEqual(contentOf(new Database().exec(SCRIPT)));
    const empty = await open({ dataDir: scratchDirectory(), settings });
    for (const args of [
      ["sql", "-f", file],
      ["import", file],
      ["cypher", "RETURN 1"],
    ]) {
      const { err } = await run(args, { NORNICDB_ENDPOINT: String(empty.replicator.adminUrl()) });
      expect(err).toMatch(/sqlite3 new.db.*--from/s);
      expect(err).not.toContain("_ENABLED");
    }
    expect(await empty.query("SELECT name FROM sqlite_schema")).toEqual([]);

    const driver = new Libsql(url);
    driver.exec("BEGIN");
    const [earlier] = JSON.parse(await ctl("transactions", "list", "--json")).transactions;
    driver.exec("COMMIT");
    driver.exec("BEGIN");
    driver.exec("DELETE FROM w");
    await expect(ctl("transactions", "terminate", earlier.id)).rejects.toThrow("no transaction");
    const { transactions } = JSON.parse(await ctl("transactions", "list", "--json"));
    expect(transactions).toMatchObject([
      {
        protocol: "hrana",
        state: "idle in transaction",
        transaction_started_at: expect.any(String),
        statement: expect.stringContaining("DELETE FROM w"),
      },
      { protocol: "write lock" },
    ]);
    const metrics = await (await fetch(`${admin}/metrics`)).text();
    expect(metrics).toMatch(/^nornicdb_hrana_streams 1$/m);
    expect(metrics).toContain('nornicdb_hrana_statement_seconds_count{outcome="error"} 1');
    expect(metrics).toContain("nornicdb_sqlite_lock_held_seconds");
    await ctl("transactions", "terminate", transactions[0].id);
    for (const sql of ["DELETE FROM w", "DELETE FROM w"])
      expect(() => driver.exec(sql)).toThrow("expired");
    driver.exec("ROLLBACK");
    expect(driver.prepare("SELECT count(*) AS n FROM w").all()).toEqual([{ n: 200 }]);

    const client = createClient({ url });
    const statement = `${NUMBERS} SELECT max(i) FROM n`;
    await expect(client.execute(statement)).rejects.toThrow("NORNICDB_QUERY_TIMEOUT");
    await expect(client.execute("SELECT zeroblob(13000000)")).rejects.toThrow("exceeds 12 MiB");
    expect(lines).toContainEqual(expect.objectContaining({ event: "slow_query", statement }));
    await expect(client.execute("SELECT last_insert_rowid()")).rejects.toThrow("new stream");
    const { results } = await pipeline(url, { requests: [execute("EXPLAIN QUERY PLAN SELECT ?")] });
    expect(results[0].response.result).toMatchObject({
      rows_read: 1,
      rows_written: 0,
      query_duration_ms: expect.any(Number),
    });
    expect(await (await fetch(`${url}/version`)).text()).toMatch(/^nornic-replication \d/);
  },
);

it("names what works on a node without the listener, and ends the holder of its write lock", async () => {
  const lines: LogLine[] = [];
  const db = await open({ dataDir: scratchDirectory(), settings: ADMIN }, lines);
  const ctl = (...args: string[]) =>
    run(args, { NORNICDB_ENDPOINT: String(db.replicator.adminUrl()) });
  expect(lines.map(({ message }) => message).join()).toMatch(/memory_bytes.*has no effect/i);
  expect((await ctl("sql", "SELECT 1")).err).toContain("NORNICDB_HRANA_ADDR");
  expect((await ctl("export", "-")).err).toContain("sqlite3 -readonly");
  const ended = db.transaction(async (tx) => {
    await tx.execute("CREATE TABLE t (v)");
    const { transactions } = JSON.parse((await ctl("transactions", "list", "--json")).out);
    await ctl("transactions", "terminate", transactions[0].id);
  });
  await expect(ended).rejects.toMatchObject({ code: "SQLITE_ABORT_ROLLBACK" });
});
