/** A transaction of a driver that has not written, beside other processes and across faults. */

import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { driversOnFollower, FILE } from "../../support/sqlite/drivers.ts";
import { project, SHELL, shellOf } from "../../support/sqlite/project.ts";

const INSERT = "INSERT INTO t VALUES (1)";

it("WG-12 a reader in another process makes no write fail, and keeps its snapshot", async () => {
  const app = project({ "shell.cjs": SHELL });
  const writer = await shellOf(app);
  const reader = await shellOf(app);
  await writer.exec("PRAGMA busy_timeout = 0");
  await reader.evaluate(`db.function("same", (v) => v)`);
  const count = () => reader.evaluate(`db.prepare("SELECT same(count(*)) FROM t").pluck().get()`);
  const version = () => reader.evaluate(`db.pragma("data_version", { simple: true })`);

  const before = await version();
  await reader.exec("BEGIN");
  expect(await count()).toBe("0");
  expect(await writer.exec(INSERT)).toBe("ok");
  expect(await reader.exec("SAVEPOINT s")).toBe("ok");
  expect([await count(), await version()]).toEqual(["0", before]);
  expect([await reader.exec(INSERT), await count()]).toEqual(["SQLITE_BUSY_SNAPSHOT", "0"]);
  expect(await reader.exec("COMMIT; BEGIN")).toBe("ok");

  // Its snapshot begins with its first read.
  expect(await writer.exec(`BEGIN IMMEDIATE; ${INSERT}; COMMIT`)).toBe("ok");
  expect([await reader.exec("SAVEPOINT s"), await count()]).toEqual(["ok", "2"]);
  expect(await reader.exec(`${INSERT}; COMMIT; BEGIN`)).toBe("ok");

  // The node has not heard of this read when it yields.
  expect(await count()).toBe("3");
  expect(await writer.exec(INSERT)).toBe("ok");
  expect(await reader.exec(INSERT)).toBe("SQLITE_BUSY_SNAPSHOT");
});

it("WG-12 at ONE, a reader needs no leader", async () => {
  const settings = { NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE" };
  const { Database, others } = await driversOnFollower("raft", settings);
  const db = new Database(FILE).exec(`CREATE TABLE t (v); ${INSERT}`);
  const count = db.prepare("SELECT count(*) FROM t").pluck();
  expect(count.get()).toBe(1);
  db.exec("BEGIN");
  await Promise.all(others.map((one) => one.kill()));
  expect(count.get()).toBe(1);
  db.exec("COMMIT");
  // Waits for a leader would exceed the test's timeout.
  for (let round = 0; round < 100; round += 1) expect(db.transaction(() => count.get())()).toBe(1);
});

it("WG-12 three members that each read and then write 200 times get no error", async () => {
  const program = `const db = require("better-sqlite3")("app.db");
    db.exec("CREATE TABLE IF NOT EXISTS t (n); CREATE TABLE IF NOT EXISTS members (pid)");
    db.prepare("INSERT INTO members VALUES (?)").run(process.pid);
    const value = (sql) => db.prepare(sql).pluck().get();
    const increment = db.transaction(() =>
      db.prepare("REPLACE INTO t (rowid, n) VALUES (1, ?)").run((value("SELECT n FROM t") ?? 0) + 1));
    const once = (sql, next) => value(sql) ? next() : setTimeout(once, 20, sql, next);
    process.stdin.resume();
    once("SELECT count(*) = 3 FROM members", () => {
      for (let round = 1; round <= 200; round += 1) {
        increment();
        require("fs").writeSync(1, "<" + round + ">");
      }
      once("SELECT n = 600 FROM t", () => console.log("600 increments"));
    });`;
  const members = (await clusterEnvironments("raft")).map((env) =>
    project({ "app.cjs": program }).start(env),
  );
  // Each wait then bounds a stall, and not the speed of the machine.
  for (let round = 1; round <= 200; round += 1)
    for (const member of members) await member.prints(`<${round}>`);
  for (const member of members) await member.prints("600 increments");
});
