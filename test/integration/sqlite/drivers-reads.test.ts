/** Reads of the drivers that depend on the connection or on its transaction, compared with a file. */

import { createRequire } from "node:module";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NODE_SQLITE3, requires } from "../../harness/prerequisites.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { driversOn, driversOnFollower, FILE, promised } from "../../support/sqlite/drivers.ts";

const plainFile = () => path.join(scratchDirectory(), "plain.db");
const standalone = async () => driversOn((await clusterEnvironments("standalone"))[0]);

it(
  "sqlite3 takes double-quoted strings in a CHECK constraint",
  requires("node-sqlite3"),
  async () => {
    const script = `CREATE TABLE e (s CHECK (s IN ("new", "done")), "t", CHECK ("t" <> "s" AND t <> "x"))
    | INSERT INTO e VALUES ('new', 1) | INSERT INTO e VALUES ('old', 1) | INSERT INTO e VALUES ('new', 'new')
    | INSERT INTO e VALUES ('new', 'x') | INSERT INTO e VALUES ('new', 's') | CREATE TABLE f (s CHECK (u > 0))
    | ALTER TABLE e ADD u CHECK (u <> "bad") | UPDATE e SET u = 'bad' | ALTER TABLE e RENAME u TO w
    | CREATE INDEX i ON e (t) WHERE s = "new" | BEGIN | CREATE TABLE g (s CHECK (s = "a"), v AS (s || "b"))
    | CREATE TABLE IF NOT EXISTS h (s CHECK (s = "a")) | COMMIT | INSERT INTO g VALUES ('a') RETURNING v
    | SELECT * FROM e`;
    const run = async (db) => {
      const seen = [];
      for (const sql of script.split(/\s\|\s/))
        seen.push([sql, await promised(db, "all", sql).catch(({ code }) => code)]);
      await promised(db, "close");
      return seen;
    };
    const real = createRequire(import.meta.url)(NODE_SQLITE3);
    const { sqlite3 } = await standalone();
    expect(await run(new sqlite3.Database(FILE))).toEqual(
      await run(new real.Database(plainFile())),
    );
  },
);

it("a query finds a value with a lone surrogate that was stored", async () => {
  const { Database, sqlite3 } = await standalone();
  const v = "a😀".slice(0, 2);
  const db = new Database(FILE).exec("CREATE TABLE t (v)");
  db.prepare("INSERT INTO t VALUES (?)").run(v);
  const where = (value: string) => db.prepare(`SELECT 1 AS one FROM t WHERE v = ${value}`);
  const find = () => [
    where("?").get(v),
    where("?").get([v]),
    where(":v").get({ v }),
    where("?").bind(v).get(),
    ...where("?").iterate(v),
    where(`'${v}'`).get(),
  ];
  for (const rows of [find(), db.transaction(find)(), db.transaction(find).immediate()])
    expect(rows).toEqual(new Array(6).fill({ one: 1 }));
  const other = new sqlite3.Database(FILE);
  expect(await promised(other, "all", "SELECT 1 FROM t WHERE v = ?", v)).toHaveLength(1);
});

it("get() returns the first of many rows in every kind of transaction", async () => {
  const { Database, sqlite3 } = await standalone();
  const db = new Database(FILE).exec("CREATE TABLE t (v)");
  const other = new sqlite3.Database(FILE);
  // 200 MB exceed the limits of the leader and of this node's readers.
  const sql = `WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < 200)
    SELECT id, zeroblob(1000000) AS padding FROM n`;
  for (const begin of ["BEGIN", "BEGIN IMMEDIATE", "SAVEPOINT s", "BEGIN; DELETE FROM t"]) {
    expect(db.exec(begin).prepare(sql).get().id, begin).toBe(1);
    db.exec("COMMIT");
    await promised(other, "exec", begin);
    expect(await promised(other, "get", sql), begin).toMatchObject({ id: 1 });
    await promised(other, "run", "COMMIT");
  }
  await promised(other, "exec", "BEGIN; DELETE FROM t");
  const prepared = other.prepare(sql);
  expect(await promised(prepared, "get")).toMatchObject({ id: 1 });
  await expect(promised(prepared, "get")).rejects.toThrow("its transaction is still open");
  await promised(other, "run", "COMMIT");
  const first20 = db.prepare(`${sql} LIMIT 20`);
  expect(db.transaction(() => first20.all())()).toHaveLength(20);
});

it("data_version changes when another connection has committed, and only then", async () => {
  const { Database, others } = await driversOnFollower("raft");
  const schedule =
    `a INSERT INTO t VALUES (1), b INSERT INTO t VALUES (2), b SELECT 1, b DELETE FROM t WHERE 0,
    b INSERT INTO t VALUES (2), a BEGIN; DELETE FROM t WHERE v = 1; COMMIT, b BEGIN; DELETE FROM t; ROLLBACK,
    a CREATE TABLE u (v), b CREATE TABLE IF NOT EXISTS u (v), b DROP TABLE u, a BEGIN; SELECT * FROM t,
    b INSERT INTO t VALUES (3), a COMMIT, a BEGIN IMMEDIATE; DELETE FROM t, a COMMIT`.split(/,\s+/);
  const versionOf = (db) => db.pragma("data_version", { simple: true });
  const run = (file: string) => {
    const handles = { a: new Database(file), b: new Database(file) };
    handles.a.exec("PRAGMA journal_mode = WAL; CREATE TABLE t (v UNIQUE)");
    const changes = schedule.map((step) => {
      const before = versionOf(handles.a);
      try {
        handles[step[0]].exec(step.slice(2));
      } catch ({ code }) {
        expect(code).toBe("SQLITE_CONSTRAINT_UNIQUE");
      }
      const after = handles.a.prepare("SELECT * FROM pragma_data_version").pluck().get();
      return [step, after !== before];
    });
    for (const handle of Object.values(handles)) handle.close();
    return changes;
  };
  expect(run(FILE)).toEqual(run(plainFile()));

  const db = new Database(FILE);
  const before = versionOf(db);
  await others[0].call("verify");
  expect(versionOf(db)).toBe(before);
  await others[0].call("execute", "INSERT INTO t VALUES (4)");
  await others[0].call("reseed", "c");
  expect(versionOf(db)).toBeGreaterThan(before);
});

it("a transaction that has not written reads on its own node, and logs nothing", async () => {
  // Only the other nodes, which are processes, get this zone.
  const { Database, node, others } = await driversOnFollower("raft", { TZ: "XXX-9:17" });
  const [leader] = others;
  const db = new Database(FILE).exec("CREATE TABLE t AS SELECT 0 AS n");
  const counter = db.prepare("SELECT n FROM t").pluck();
  const increment = () => leader.call("execute", "UPDATE t SET n = n + 1");
  const localTime = db.prepare("SELECT datetime(0, 'unixepoch', 'localtime')").pluck();
  expect(db.transaction(() => localTime.get())()).toBe(localTime.get());
  const onLeader = () => {
    try {
      return db.transaction(() => localTime.get()).immediate();
    } catch ({ message }) {
      return message.includes("set the same TZ") ? "refused" : message;
    }
  };
  expect([localTime.get(), "refused"]).toContain(onLeader());
  const { index } = await increment();
  expect(db.transaction(() => [counter.get(), counter.get()])()).toEqual([1, 1]);
  expect(db.transaction(() => counter.get()).immediate()).toBe(1);
  expect((await increment()).index).toBe(index + 1);

  // The transaction yields its lock. Its snapshot remains, but is now old.
  expect(db.exec("BEGIN").prepare("SELECT n FROM t").pluck().get()).toBe(2);
  await increment();
  db.exec("COMMIT");

  // Reading its own snapshot counts as activity, so this one keeps the lock beyond the idle limit.
  const own = db
    .function("same", (v) => v)
    .prepare("SELECT same(n) FROM t")
    .pluck();
  db.exec("BEGIN IMMEDIATE");
  const waiting = leader.call("execute", "UPDATE t SET n = n * 10", [], { timeoutMs: 60_000 });
  for (let reads = 0; reads < 50; reads += 1) {
    expect(own.get()).toBe(3);
    if (reads === 10) node.file.recall();
    await sleep(100);
  }
  db.exec("UPDATE t SET n = n + 1; COMMIT");
  await waiting;
  expect(counter.get()).toBe(40);
});
