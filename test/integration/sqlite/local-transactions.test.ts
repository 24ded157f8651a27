/** Transactions of better-sqlite3 whose statements go through a pipe to the writer of their own node. */

import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { Machine } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { driversOnFollower, FILE } from "../../support/sqlite/drivers.ts";
import { project, SHELL, shellOf } from "../../support/sqlite/project.ts";

const SCRIPT = `INSERT INTO t VALUES (1, 'a') | INSERT INTO t VALUES (2, 'line\nbreak\t') RETURNING *
  | INSERT INTO t VALUES (3, 'b'), (1, 'conflict') | SELECT changes(), last_insert_rowid()
  | INSERT OR FAIL INTO t VALUES (4, 'kept'), (1, 'conflict') | SELECT changes(), last_insert_rowid()
  | UPDATE t SET v = v || '.' | SAVEPOINT s | DELETE FROM t WHERE id > 1 | ROLLBACK TO s | SELECT changes()
  | INSERT INTO t VALUES (9007199254740993, printf('%.*c', 300000, 'é')) | SELECT * FROM t
  | PRAGMA query_only = ON | DELETE FROM t | PRAGMA query_only = OFF | UPDATE t SET v = x'00ff' WHERE id > 4`;

it("LT-1 a follower runs a transaction as a file does, without its leader until the commit", async () => {
  const { Database, others } = await driversOnFollower("raft", {
    NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "5s",
  });
  const run = (db, sql: string) => {
    try {
      const statement = db.prepare(sql).safeIntegers();
      return [sql, statement.reader ? statement.all() : statement.run(), db.inTransaction];
    } catch ({ code }) {
      return [sql, code, db.inTransaction];
    }
  };
  const all = (db, script: string) => script.split(/\s\|\s/).map((sql) => run(db, sql));
  const after = `COMMIT | SELECT changes(), last_insert_rowid() | BEGIN | DELETE FROM t WHERE id = 2
    | INSERT INTO t VALUES (5, 'undone') | INSERT OR ROLLBACK INTO t VALUES (1, 'conflict') | SELECT * FROM t`;
  const [db, plain] = [FILE, path.join(scratchDirectory(), "plain.db")].map((file) =>
    new Database(file).exec(
      "CREATE TABLE t (id INTEGER PRIMARY KEY, v); SELECT * FROM t; BEGIN IMMEDIATE",
    ),
  );
  // This thread stays blocked, so the leader cannot resume before the statements have run.
  const resumed = others[0].suspend(0);
  expect(all(db, SCRIPT)).toEqual(all(plain, SCRIPT));
  await resumed;
  expect(all(db, after)).toEqual(all(plain, after));
  expect(await others[0].call("query", "SELECT count(*) AS n FROM t")).toEqual([{ n: 4 }]);
});

it("DL-1 ends the wait for a direct statement when the node's process dies", async () => {
  const app = project({ "shell.cjs": SHELL });
  const host = await shellOf(app);
  const client = await shellOf(app);
  const transaction = "BEGIN IMMEDIATE; INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)";
  expect(await client.exec(transaction)).toBe("ok");
  expect(readdirSync(app.at("app.db.nornic/local/pipes"))).toEqual([]);
  const endless =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n";
  const running = client.evaluate(`console.log("sent"), db.prepare("${endless}").get()`);
  await client.prints("sent");
  await host.stop("SIGKILL");
  expect(await running).toBe("SQLITE_ABORT_ROLLBACK");
  expect(await client.exec(`ROLLBACK; ${transaction}; COMMIT`)).toBe("ok");

  // The node that has moved here serves one pipe after another.
  for (const _ of ["first", "second"]) {
    const other = await shellOf(app);
    expect(await other.exec(`${transaction}; COMMIT`)).toBe("ok");
    await other.stop();
  }
  expect(await client.evaluate("rows()")).toBe("1,2,1,2,1,2");
  expect((await client.stop()).err).not.toMatch(/Warning|pipe/);
});

it("runs a transaction without mkfifo, and warns once", async () => {
  const app = project({ "shell.cjs": SHELL });
  const shell = await shellOf(app, { PATH: "" });
  const transaction = "BEGIN; INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); COMMIT";
  expect(await shell.exec(`${transaction}; ${transaction}`)).toBe("ok");
  expect(await shell.evaluate("rows()")).toBe("1,2,1,2");
  expect((await shell.stop()).err.match(/mkfifo cannot create a pipe/g)).toHaveLength(1);
});

it("under run, calls move to a pipe, and a write in flight is unknown when the node dies", async () => {
  const program = `const fs = require("fs"), db = require("better-sqlite3")("app.db");
    process.on("SIGTERM", () => {});
    const pipes = () => fs.readdirSync("/proc/self/fd").filter((fd) => {
      try { return fs.readlinkSync("/proc/self/fd/" + fd).includes(".requests"); } catch {}
    }).length;
    const insert = db.exec("CREATE TABLE t (v)").prepare("INSERT INTO t VALUES (?)");
    const count = db.transaction(() => db.prepare("SELECT count(*) FROM t").pluck().get());
    const both = db.transaction(() => [insert.run(Buffer.from("b")), insert.run(1n)]);
    const counts = Array.from({ length: 12 }, () => (insert.run("same"), both(), count()));
    fs.writeSync(1, "counts " + counts + " pipes " + pipes() + "\\n");
    try {
      db.exec("INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n");
    } catch (error) { fs.writeFileSync("outcome", error.code + " " + error.outcome); }`;
  const machine = new Machine({ NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s" }, { "app.cjs": program });
  const run = machine.run(["sh", "-c", "setsid --wait node app.cjs"]);
  await run.prints(`counts ${Array.from({ length: 12 }, (_, at) => 3 * at + 3)} pipes 2`);
  await run.prints("the SQLite writer is stalled");
  await run.signal("SIGKILL");
  const outcome = () => readFileSync(machine.at("outcome"), { encoding: "utf8", flag: "a+" });
  expect(await until("the write has failed", async () => outcome())).toBe("SQLITE_IOERR unknown");
});
