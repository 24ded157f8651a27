/** The drivers on several nodes, and across the loss of a leader. */

import { pathToFileURL } from "node:url";
import RealDatabase from "better-sqlite3";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { requires } from "../../harness/prerequisites.ts";
import { buildReleased } from "../../harness/released.ts";
import { driversOn, driversOnFollower, FILE, promised } from "../../support/sqlite/drivers.ts";

const SCHEMA = "CREATE TABLE t AS SELECT 0 AS n";
const INCREMENT = "UPDATE t SET n = n + 1";
const LOST = expect.objectContaining({ code: "SQLITE_ABORT_ROLLBACK" });
const counter = (db) => db.prepare("SELECT n FROM t").pluck().get();

it("instances serialize their transactions, and every read sees the last write", async () => {
  const envs = await clusterEnvironments("raft");
  const nodes = envs.map(driversOn);
  const handles = nodes.map(({ Database }) => new Database(FILE, { timeout: 0 }));
  handles[0].exec(SCHEMA);
  for (let n = 1; n <= 30; n += 1) {
    handles[n % 3].exec(INCREMENT);
    expect(handles.map(counter)).toEqual([n, n, n]);
  }

  const others = nodes.map(({ sqlite3 }) => new sqlite3.Database(FILE).configure("busyTimeout", 0));
  handles[0].exec("BEGIN IMMEDIATE");
  // A plain BEGIN never fails, and a reader needs no lock.
  expect(counter(handles[1].exec("BEGIN"))).toBe(30);
  expect(() => handles[1].exec(INCREMENT)).toThrow("database is locked");
  handles[1].exec("ROLLBACK");
  await promised(others[1], "run", "BEGIN");
  handles[0].exec("COMMIT");
  await promised(others[1].configure("busyTimeout", 60_000), "exec", `${INCREMENT}; ROLLBACK`);

  await Promise.all(
    others.map(async (db) => {
      db.configure("busyTimeout", 60_000);
      for (let round = 0; round < 10; round += 1) {
        await promised(db, "run", "BEGIN DEFERRED TRANSACTION");
        const { n } = await promised(db, "get", "SELECT n FROM t");
        await promised(db, "exec", `UPDATE t SET n = ${n + 1}; COMMIT`);
      }
    }),
  );
  expect(counter(handles[0])).toBe(60);
});

it("a handle outlives its leader, and no statement of a lost transaction takes effect", async () => {
  const { Database, sqlite3, others } = await driversOnFollower("raft");
  const db = new Database(FILE).exec(SCHEMA);
  const second = new sqlite3.Database(FILE);
  const increment = db.prepare(INCREMENT);
  db.exec(`SAVEPOINT outermost; ${INCREMENT}`);
  await others[0].kill();
  // Its statements run on this node, which learns of the loss from the next leader.
  await promised(second, "get", "SELECT n FROM t");
  await others[1].call("execute", "UPDATE t SET n = n");
  await promised(second, "get", "SELECT n FROM t");
  for (const statement of [() => increment.run(), () => increment.run(), () => counter(db)])
    expect(statement).toThrow(LOST);
  expect(db.inTransaction).toBe(true);
  db.exec("ROLLBACK TO outermost; RELEASE outermost");
  increment.run();
  expect(counter(db)).toBe(1);

  await others[1].kill();
  others[0].start();
  await promised(second, "run", INCREMENT);
  expect(counter(db)).toBe(2);
});

it("every level of a lost transaction unwinds, and none of them commits", async () => {
  const envs = await clusterEnvironments("raft", { NORNICDB_CLUSTER_READ_CONSISTENCY: "LEADER" });
  const nodes = envs.map(driversOn);
  const waiter = new nodes[2].Database(FILE, { timeout: 60_000 }).exec(SCHEMA);
  // At least one of these holders is on a follower.
  for (const { Database } of nodes.slice(0, 2)) {
    const db = new Database(FILE).exec(`BEGIN; ${INCREMENT}; SAVEPOINT a`);
    // The leader takes the lock from an idle holder. A follower learns of that from the next write.
    waiter.exec("UPDATE t SET n = 10");
    expect(counter(new Database(FILE))).toBe(10);
    db.exec("SAVEPOINT b");
    expect(() => db.exec(INCREMENT)).toThrow("idle for 4 s while another write waited");
    db.exec("ROLLBACK TO b; RELEASE b; SAVEPOINT c; RELEASE c; ROLLBACK TO a; RELEASE a");
    for (const sql of ["RELEASE a", INCREMENT, "COMMIT"]) expect(() => db.exec(sql)).toThrow(LOST);
    expect(counter(db.exec(`ROLLBACK; ${INCREMENT}`))).toBe(11);
  }

  const db = new nodes[0].Database(FILE);
  db.exec("CREATE TABLE d (id INTEGER PRIMARY KEY, p REFERENCES d DEFERRABLE INITIALLY DEFERRED)");
  expect(() => db.exec("SAVEPOINT a; INSERT INTO d VALUES (1, 2); RELEASE a")).toThrow(
    "FOREIGN KEY",
  );
  db.exec(`ROLLBACK TO a; RELEASE a; ${INCREMENT}`);
  expect([db.inTransaction, counter(db)]).toEqual([false, 12]);
});

it("the death of a follower frees its lock within the busy timeout of sqlite3", async () => {
  const { sqlite3, others } = await driversOnFollower("raft");
  const db = new sqlite3.Database(FILE);
  await promised(db, "run", SCHEMA);
  await others[1].call("holdLock");
  await others[1].kill();
  await promised(db, "run", INCREMENT);
});

it("a commit without a response is resolved, and applied once", async () => {
  const { sqlite3, others } = await driversOnFollower("ha_standby", {
    NORNICDB_CLUSTER_RAFT_COMMIT_TIMEOUT: "1s",
  });
  const db = new sqlite3.Database(FILE);
  await promised(db, "exec", `${SCHEMA}; BEGIN; ${INCREMENT}`);
  for (const sql of ["COMMIT", INCREMENT])
    await Promise.all([others[0].suspend(2_000), promised(db, "run", sql)]);
  for (let n = 2; n < 20; n += 1) {
    expect(await promised(db, "get", "SELECT n FROM t")).toEqual({ n });
    await others[0].call("execute", INCREMENT);
  }
});

it("handles, statements and functions outlive a snapshot that replaces the file", async () => {
  const { Database, sqlite3, node, others } = await driversOnFollower("raft");
  const db = new Database(FILE).exec(`${SCHEMA}; CREATE TABLE u AS SELECT 1 AS v UNION SELECT 2`);
  const sum = db
    .function("twice", (v) => 2 * v)
    .prepare("SELECT twice(sum(v)) FROM u")
    .pluck();
  const second = new sqlite3.Database(FILE).prepare("SELECT sum(v) AS v FROM u");
  expect(await promised(second, "all")).toEqual([{ v: 3 }]);
  const rows = new Database(FILE).prepare("SELECT v FROM u").iterate();
  rows.next();
  const reader = new Database(FILE, { readonly: true }).exec("BEGIN");
  expect(counter(reader)).toBe(0);

  // The node repairs a write of another program with a snapshot.
  new RealDatabase(node.file.path).exec("UPDATE u SET v = 10").close();
  const verified = others[0].call("keepReplica", "a");
  let increments = 0;
  while (sum.get() !== 6) {
    // This loop never returns to the event loop, so the recall must reach a blocked thread.
    db.exec(INCREMENT);
    increments += 1;
    expect(counter(db)).toBe(increments);
    expect(increments).toBeLessThan(3_000);
  }
  await verified;
  expect(() => rows.next()).toThrow(expect.objectContaining({ code: "SQLITE_ABORT" }));
  expect(() => counter(reader)).toThrow(LOST);
  expect(counter(reader.exec("ROLLBACK"))).toBe(increments);
  expect(await promised(second, "all")).toEqual([{ v: 3 }]);
  expect(await others[0].call("query", "SELECT n FROM t")).toEqual([{ n: increments }]);
});

it(
  "the drivers work under a leader that runs the previous release",
  requires("history"),
  async () => {
    const program = new URL("../../lib/sqlite.js", pathToFileURL(await buildReleased()));
    const { Database, sqlite3, others } = await driversOnFollower("raft", {}, program.href);
    const db = new Database(FILE).exec("PRAGMA auto_vacuum = INCREMENTAL");
    db.transaction(() => {
      db.exec(`${SCHEMA}; PRAGMA analysis_limit = 400`);
      expect(db.prepare(`${INCREMENT} RETURNING n`).get()).toEqual({ n: 1 });
      expect(db.prepare("SELECT * FROM t").columns()).toMatchObject([{ name: "n" }]);
    })();
    const script = `BEGIN; ALTER TABLE t ADD s; ${INCREMENT}, s = "text"; COMMIT; ${INCREMENT}`;
    await promised(new sqlite3.Database(FILE), "exec", script);
    expect(counter(db)).toBe(3);
    expect(await others[0].call("query", "SELECT * FROM t")).toEqual([{ n: 3, s: "text" }]);
    expect(await others[0].call("verify")).toMatchObject({ result: "equal" });
  },
);
