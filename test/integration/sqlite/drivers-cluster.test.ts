/** The drivers on several nodes, and across the loss of a leader. */

import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.js";
import { driversOn, driversOnFollower, FILE, promised } from "../../support/sqlite/drivers.js";

const SCHEMA = "CREATE TABLE t AS SELECT 0 AS n";
const INCREMENT = "UPDATE t SET n = n + 1";
const LOST = expect.objectContaining({ code: "SQLITE_ABORT_ROLLBACK" });
const counter = (db) => db.prepare("SELECT n FROM t").pluck().get();

it("instances serialize their transactions, and an explicit LEADER shares no barrier", async () => {
  const envs = await clusterEnvironments("raft", { NORNICDB_CLUSTER_READ_CONSISTENCY: "LEADER" });
  const nodes = envs.map(driversOn);
  const handles = nodes.map(({ Database }) => new Database(FILE, { timeout: 0 }));
  handles[0].exec(SCHEMA);
  for (let n = 1; n <= 30; n += 1) {
    handles[n % 3].exec(INCREMENT);
    expect(handles.map(counter)).toEqual([n, n, n]);
  }

  const others = nodes.map(({ sqlite3 }) => new sqlite3.Database(FILE).configure("busyTimeout", 0));
  handles[0].exec("BEGIN");
  expect(() => handles[1].exec("BEGIN")).toThrow("database is locked");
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

it("a commit without a response is resolved, and applied once", async () => {
  const { sqlite3, others } = await driversOnFollower("ha_standby", {
    NORNICDB_CLUSTER_RAFT_COMMIT_TIMEOUT: "1s",
  });
  const db = new sqlite3.Database(FILE);
  await promised(db, "exec", `${SCHEMA}; BEGIN; ${INCREMENT}`);
  const whileSuspended = async (sql: string) => {
    const resumed = others[0].suspend(2_000);
    return promised(db, "run", sql)
      .then(
        () => "applied",
        ({ code }) => code,
      )
      .finally(() => resumed);
  };
  // The resumed primary may expire the idle transaction before it executes the commit.
  const outcome = await whileSuspended("COMMIT");
  expect(["applied", "SQLITE_ABORT"]).toContain(outcome);
  expect(await whileSuspended(INCREMENT)).toBe("applied");
  for (let n = outcome === "applied" ? 2 : 1; n < 20; n += 1) {
    expect(await promised(db, "get", "SELECT n FROM t")).toEqual({ n });
    await others[0].call("execute", INCREMENT);
  }
});
