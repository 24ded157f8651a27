/** Edits of `sqlite_schema` and the modifiers 'localtime' and 'utc', from a client to every replica. */

import RealDatabase from "better-sqlite3";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { driversOn, driversOnFollower, FILE, promised } from "../../support/sqlite/drivers.ts";
import { contentOf } from "../../support/sqlite/workload.ts";

const TOKYO = "JST-9";
const NOON = "2020-06-01 12:00:00";
const LOCAL = `datetime('${NOON}', 'localtime')`;
const TABLE = "CREATE TABLE t (a NOT NULL, b NOT NULL, c NOT NULL)";
const nullable = (column: string): string =>
  `UPDATE sqlite_master SET sql = replace(sql, '${column} NOT NULL', '${column}') WHERE name = 't'`;
const INVALID = "UPDATE sqlite_master SET sql = sql || ')' WHERE name = 't'";
const REQUIRED = `SELECT group_concat(name) AS v FROM pragma_table_info('t') WHERE "notnull"`;

beforeEach(() => void vi.stubEnv("TZ", "UTC"));
afterEach(() => void vi.unstubAllEnvs());

it("both drivers edit the schema and write local times through a follower", async () => {
  const { Database, sqlite3, node, others } = await driversOnFollower("raft", { TZ: TOKYO });
  const db = new Database(FILE).exec(TABLE).unsafeMode();
  const second = new sqlite3.Database(FILE);
  const required = new Database(FILE).prepare(REQUIRED).pluck();
  expect(required.get()).toBe("a,b,c");

  db.pragma("writable_schema = ON");
  expect(db.prepare(nullable("a")).run().changes).toBe(1);
  expect(() => db.exec(INVALID)).toThrow("was undone");
  expect(required.get()).toBe("b,c");
  db.exec(`BEGIN; ${nullable("b")}; INSERT INTO t (c) VALUES (0); ROLLBACK`);
  expect(() => db.exec("INSERT INTO t (c) VALUES (0)")).toThrow("NOT NULL constraint failed: t.b");

  await promised(second, "exec", "BEGIN; CREATE TABLE u (v); PRAGMA writable_schema = TRUE");
  await promised(second, "run", nullable("b").replace("'t'", '"t"'));
  await expect(promised(second, "run", INVALID)).rejects.toThrow("was undone");
  await promised(second, "exec", `SAVEPOINT s; ${nullable("c")}; ROLLBACK TO s`);
  await promised(second, "exec", "PRAGMA schema_version = 9; PRAGMA writable_schema = RESET");
  await expect(promised(second, "run", nullable("c"))).rejects.toThrow("may not be modified");
  expect(await promised(second, "get", `SELECT ${LOCAL} AS v`)).toEqual({ v: NOON });
  await promised(second, "exec", `INSERT INTO t (c) VALUES (${LOCAL}); COMMIT`);
  db.prepare("INSERT INTO t (c) VALUES (datetime(?, ?))").run(NOON, "utc");
  expect(required.get()).toBe("c");

  // The node's thread has its own copy of the environment.
  vi.stubEnv("TZ", "CET-1");
  expect(() => db.prepare(`INSERT INTO t (c) VALUES (${LOCAL})`).run()).toThrow("TZ=UTC");
  const read = db.transaction(() => db.prepare(`SELECT ${LOCAL}`).pluck().get());
  expect(read.immediate()).toBe("2020-06-01 13:00:00");
  vi.stubEnv("TZ", TOKYO);
  expect(read.immediate()).toBe("2020-06-01 21:00:00");

  await others[1].kill();
  others[1].start();
  await others[1].call("ready");
  for (const member of others) {
    expect(await member.call("query", REQUIRED, [], { level: "LEADER" })).toEqual([{ v: "c" }]);
    expect(contentOf(member.file)).toEqual(contentOf(node.file.path));
  }
  expect(db.prepare("SELECT c FROM t").pluck().all()).toEqual([NOON, NOON]);
  expect(await others[0].call("verify")).toMatchObject({ result: "equal" });
});

it("better-sqlite3 needs unsafeMode() for an edit, as on a plain file", async () => {
  const { Database } = driversOn({ NORNICDB_DATA_DIR: scratchDirectory() });
  const attempt = (run: () => unknown): unknown => {
    try {
      return run() && "ok";
    } catch ({ code, message }) {
      return `${code}: ${message}`;
    }
  };
  const trace = (db) => [
    db.exec(`${TABLE}; PRAGMA writable_schema = ON`).pragma("writable_schema"),
    attempt(() => db.prepare(nullable("a"))),
    attempt(() => db.exec(nullable("a"))),
    attempt(() => db.unsafeMode().exec(nullable("a"))),
    db.exec("PRAGMA writable_schema = ON").pragma("writable_schema"),
    db.prepare(`${nullable("a")} RETURNING sql`).all(),
    db.prepare("SELECT changes()").get(),
    attempt(() => db.unsafeMode(false).exec(nullable("b"))),
  ];
  expect(trace(new Database(FILE))).toEqual(trace(new RealDatabase()));
});

it("openSqlite takes both in migrations, batches, functions and transactions", async () => {
  const script = (column: string) => [
    "PRAGMA writable_schema = ON",
    nullable(column),
    "PRAGMA writable_schema = OFF",
    `INSERT INTO u VALUES (${LOCAL})`,
  ];
  const definition = {
    migrations: [
      `${TABLE}; ALTER TABLE t ADD d NOT NULL; CREATE TABLE u (v)`,
      script("a").join(";"),
    ],
    transactions: { edit: (tx) => void script("b").map((sql) => tx.execute(sql)) },
  };
  const envs = await clusterEnvironments("ha_standby");
  const nodes = await Promise.all(envs.map((env) => open({ env, ...definition })));
  const standby = nodes.find((one) => !one.replicator.isLeader());
  await standby.transaction("edit");
  await standby.batch(script("c"));
  await standby.transaction(async (tx) => {
    for (const sql of script("d")) await tx.execute(sql);
  });
  await expect(standby.execute(nullable("a"))).rejects.toThrow("may not be modified");
  await expect(standby.execute(script("a")[0])).rejects.toThrow("in one batch()");
  for (const db of nodes) {
    expect(await db.query(REQUIRED, [], { level: "LEADER" })).toEqual([{ v: null }]);
    expect(await db.query("SELECT v FROM u")).toEqual(Array(4).fill({ v: NOON }));
  }
  vi.stubEnv("TZ", TOKYO);
  await expect(standby.batch(script("a"))).rejects.toThrow("TZ=UTC");
  await expect(standby.transaction("edit")).rejects.toThrow("TZ=UTC");
});
