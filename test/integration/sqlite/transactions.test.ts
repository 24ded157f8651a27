import Database from "better-sqlite3";
import { expect, it } from "vitest";
import type { RaftReplicator } from "../../../pkg/api/index.ts";
import type {
  InteractiveTransaction,
  SqlConnection,
  Transaction,
} from "../../../pkg/api/sqlite.ts";
import { clusterEnvironments, type LogLine } from "../../harness/embedded-cluster.ts";
import { untilPeersFollow, untilServing } from "../../harness/readiness.ts";
import { releasedJson, unpackReleased } from "../../harness/released-files.ts";
import { until } from "../../harness/until.ts";
import { open, scratchDirectory, type TestDatabase } from "../../support/sqlite/cluster.ts";
import { contentOf } from "../../support/sqlite/workload.ts";

const migrations = ["CREATE TABLE n (v); INSERT INTO n VALUES (0); CREATE TABLE r (v)"];
const PATIENT = { timeoutMs: 60_000 };

const SCRIPT = `PRAGMA foreign_keys = ON; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
  PRAGMA cache_size = -2000; PRAGMA busy_timeout = 30000; PRAGMA busy_timeout; COMMIT; ROLLBACK;
  CREATE TABLE p (id INTEGER PRIMARY KEY, v TEXT UNIQUE);
  CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
  INSERT INTO p VALUES (1, 'a'), (2, 'b') RETURNING id, v, 1.0; SELECT last_insert_rowid(), changes();
  INSERT INTO c VALUES (1); INSERT INTO c VALUES (9); SELEKT; BEGIN NOW;
  PRAGMA foreign_keys = OFF; PRAGMA foreign_keys; BEGIN; BEGIN; PRAGMA foreign_keys = ON;
  CREATE TABLE p2 (id INTEGER PRIMARY KEY, v TEXT UNIQUE, w); INSERT INTO p2 SELECT *, 0 FROM p;
  DROP TABLE p; PRAGMA legacy_alter_table = ON; ALTER TABLE p2 RENAME TO p; PRAGMA table_info(p);
  PRAGMA foreign_key_check; SELECT sqlite_version(), date(0, 'unixepoch', 'localtime'); END;
  PRAGMA legacy_alter_table = OFF; INSERT INTO c VALUES (8); PRAGMA foreign_keys = 1; SELECT * FROM c;
  SAVEPOINT work; SELECT count(*) FROM p; SAVEPOINT "B b"; INSERT INTO p (v) VALUES ('c');
  SAVEPOINT work; CREATE TABLE gone (v); INSERT INTO gone VALUES (1); ROLLBACK TO work; RELEASE work;
  INSERT INTO gone VALUES (1); ROLLBACK TRANSACTION TO SAVEPOINT [b B]; RELEASE none;
  INSERT INTO p (v) VALUES ('a'); INSERT INTO p (v) VALUES (last_insert_rowid()); RELEASE work;
  BEGIN IMMEDIATE; DELETE FROM p; INSERT OR ROLLBACK INTO p (id) VALUES (1), (1); COMMIT;
  BEGIN EXCLUSIVE; CREATE TEMP TABLE c AS SELECT 7 AS id; CREATE TEMP VIEW tv AS SELECT * FROM c;
  PRAGMA defer_foreign_keys = ON; INSERT INTO main.c SELECT * FROM tv; INSERT INTO p (id) VALUES (7);
  DROP TABLE c; COMMIT; PRAGMA defer_foreign_keys; BEGIN; PRAGMA user_version = 3; DELETE FROM p; ROLLBACK;
  PRAGMA user_version; PRAGMA query_only = ON; DELETE FROM p; SELECT * FROM p; SELECT * FROM main.c`;

const FAILURES = `INSERT INTO f VALUES (1, 1), (2, 2); INSERT INTO missing VALUES (1); COUNTERS;
  INSERT INTO f VALUES (3, 3), (1, 1); COUNTERS; INSERT INTO f VALUES (4, last_insert_rowid());
  UPDATE f SET v = json('{'); COUNTERS; INSERT OR FAIL INTO f VALUES (5, changes()), (6, 6), (1, 1);
  COUNTERS; UPDATE OR FAIL f SET id = id * 3 RETURNING v; COUNTERS;
  CREATE TABLE g (v UNIQUE ON CONFLICT FAIL); INSERT INTO g VALUES (1), (2), (1), (3); COUNTERS;
  INSERT INTO f VALUES (70, 0), (70, 0); COUNTERS; SELECT * FROM g; DROP TABLE g; SELECT * FROM f`.replaceAll(
  "COUNTERS",
  "SELECT changes(), last_insert_rowid()",
);
const SETTINGS = "SELECT * FROM pragma_foreign_keys(), main.pragma_busy_timeout, pragma_query_only";
const CONNECTION_STATE = `CREATE TABLE f (id INTEGER PRIMARY KEY, v); ${FAILURES}; DELETE FROM f;
  BEGIN; ${FAILURES}; COMMIT; SELECT * FROM f; PRAGMA foreign_keys = OFF; PRAGMA busy_timeout = 30000;
  ${SETTINGS}; BEGIN; ${SETTINGS}; DELETE FROM f; ${SETTINGS}; ROLLBACK; PRAGMA mmap_size = 0`;

function runPlain(plain: Database.Database, sql: string): unknown {
  try {
    const statement = plain.prepare(sql).safeIntegers();
    if (!statement.reader) return statement.run().changes;
    const rows = statement.raw().all();
    return rows.length && [statement.columns().map(({ name, type }) => [name, type]), rows];
  } catch (error) {
    return (error as { code: string }).code;
  }
}

async function expectLikeSqlite(connection: SqlConnection, script: string): Promise<void> {
  const plain = new Database(`${scratchDirectory()}/plain.db`);
  for (const sql of script.split(";")) {
    const actual = await connection.execute(sql).then(
      ({ columns, rows, changes }) => (rows.length ? [columns.map(Object.values), rows] : changes),
      ({ code }) => code,
    );
    expect
      .soft([actual, connection.isAutocommit], sql)
      .toEqual([runPlain(plain, sql), !plain.inTransaction]);
  }
  plain.close();
}

async function increment(tx: InteractiveTransaction): Promise<number> {
  const [{ v }] = await tx.query<{ v: number }>("SELECT v, random() FROM n");
  const undone = tx.transaction(async (inner) => {
    await inner.execute("UPDATE n SET v = random()");
    throw new Error("undone");
  });
  await expect(undone).rejects.toThrow("undone");
  await tx.execute("UPDATE n SET v = ?", [v + 1]);
  await tx.execute("INSERT INTO r VALUES (random() || datetime('subsec'))");
  return v + 1;
}

it.each(["raft", "ha_standby"] as const)(
  "%s: runs transactions through a follower",
  async (mode) => {
    const lines: LogLine[] = [];
    const environments = await clusterEnvironments(mode);
    const nodes = await Promise.all(environments.map((env) => open({ env, migrations }, lines)));
    const leader = await until("a node leads", async () =>
      nodes.find((db) => db.replicator.isLeader()),
    );
    const follower = nodes.find((db) => db !== leader) as TestDatabase;
    const admin = leader.replicator as RaftReplicator;
    await untilPeersFollow(() => admin.health());
    for (const script of [SCRIPT, CONNECTION_STATE])
      await expectLikeSqlite(follower.connect(), script);
    // Neither the temporary table nor the pragmas have outlived their connection.
    await expect(follower.execute("INSERT INTO c VALUES (99)")).rejects.toThrow("FOREIGN KEY");

    const receipts = await Promise.all(
      Array.from({ length: 30 }, async (_, at) => {
        const db = nodes[at % nodes.length] as TestDatabase;
        if (at % 5 > 0) return db.transaction(increment, PATIENT);
        const { index, rows } = await db.execute("UPDATE n SET v = v + 1 RETURNING v", [], PATIENT);
        return { index, result: rows[0]?.v };
      }),
    );
    const inOrder = receipts.sort((a, b) => a.index - b.index).map(({ result }) => result);
    expect(inOrder).toEqual(receipts.map((_, at) => at + 1));

    const { result } = await follower.transaction(
      async (tx) => {
        const { rows } = await tx.execute(
          "INSERT INTO r (rowid, v) VALUES (-1, random()) RETURNING v",
        );
        expect(await admin.verify()).toMatchObject({ result: "equal" });
        return rows;
      },
      { ...PATIENT, requestId: "once" },
    );
    expect(await follower.query("SELECT v FROM r WHERE rowid = -1")).toEqual(result);
    expect(
      await leader.transaction(() => expect.unreachable(), { requestId: "once" }),
    ).toMatchObject({ result, replayed: true });

    const lost = follower.connect();
    await lost.execute("BEGIN");
    await lost.execute("DELETE FROM n");
    await admin.transferLeadership();
    await until(
      "the follower knows the new leader",
      async () => ![null, admin.nodeId()].includes(follower.replicator.leaderId()),
    );
    for (const sql of ["DELETE FROM r", "DELETE FROM r", "COMMIT"])
      await expect(lost.execute(sql)).rejects.toMatchObject({ code: "SQLITE_ABORT_ROLLBACK" });
    await lost.execute("ROLLBACK");
    await untilServing(nodes);
    const after = await leader.transaction(increment, { requestId: "last" });
    expect(after.result).toBe(31);
    for (const db of nodes) await db.replicator.read("ONE", { after });
    for (const db of nodes) expect(contentOf(db.path)).toEqual(contentOf(leader.path));
    expect(lines.filter(({ event }) => /storage_lost|diverg|modified/.test(event))).toEqual([]);
  },
);

it.each(["BEGIN", "BEGIN IMMEDIATE"])("%s rejects a request id that was used", async (begin) => {
  const db = await open({ dataDir: scratchDirectory(), migrations });
  const connection = db.connect({ write: { ...PATIENT, requestId: "once" } });
  const insert = async (value: number) => {
    for (const sql of [begin, `INSERT INTO r VALUES (${value})`, "COMMIT"])
      await connection.execute(sql);
  };
  await insert(1);
  await expect(insert(2)).rejects.toMatchObject({ code: "KEY_REUSED" });
  await db.execute("INSERT INTO r VALUES (3)", [], PATIENT);
  expect(await db.query("SELECT v FROM r")).toEqual([{ v: 1 }, { v: 3 }]);
});

it("isolates connections, and takes the lock from an idle one", async () => {
  const db = await open({ dataDir: scratchDirectory(), migrations });
  const one = db.connect();
  const other = db.connect();
  const read = async (from: SqlConnection) => (await from.execute("SELECT v FROM n")).rows[0]?.[0];
  await one.execute("BEGIN");
  expect(await read(one)).toBe(0n);
  await db.execute("UPDATE n SET v = 1");
  expect(await read(one)).toBe(0n);
  await expect(one.execute("UPDATE n SET v = 2")).rejects.toMatchObject({
    code: "SQLITE_BUSY_SNAPSHOT",
  });
  await one.execute("ROLLBACK");

  await one.execute("BEGIN");
  await read(one);
  await db.execute("INSERT INTO r VALUES (1)");
  await one.execute("UPDATE n SET v = 2");
  expect([await read(one), await read(other)]).toEqual([2n, 1n]);
  await other.execute("PRAGMA busy_timeout = 10");
  for (const sql of ["BEGIN IMMEDIATE", "DELETE FROM n"])
    await expect(other.execute(sql)).rejects.toMatchObject({ code: "SQLITE_BUSY" });
  await expect(
    db.transaction((tx) => tx.execute("DELETE FROM n"), { mode: "read" }),
  ).rejects.toThrow("readonly");
  await db.execute("UPDATE n SET v = v + 10", [], PATIENT);
  await expect(one.execute("COMMIT")).rejects.toMatchObject({
    code: "SQLITE_ABORT_ROLLBACK",
    message:
      "the transaction was rolled back (it was idle for 4 s while another write waited): run it again",
  });
  expect(await read(one)).toBe(11n);
});

it("runs no statement of a callback outside its transaction", async () => {
  const db = await open({
    dataDir: scratchDirectory(),
    migrations: [
      ...migrations,
      "CREATE TEMP TABLE m AS SELECT 5 AS v; UPDATE n SET v = (SELECT v FROM m)",
    ],
  });
  const { result: escaped } = await db.transaction((tx) => tx);
  await expect(escaped.execute("DELETE FROM n")).rejects.toThrow("has ended");
  const rolledBack = db.transaction((tx) =>
    Promise.allSettled([
      tx.execute("INSERT OR ROLLBACK INTO n (rowid) VALUES (1)"),
      tx.execute("DELETE FROM n"),
    ]),
  );
  await expect(rolledBack).rejects.toThrow("UNIQUE");
  for (const sql of ["COMMIT", "PRAGMA foreign_keys = OFF"])
    await expect(db.transaction((tx) => tx.execute(sql))).rejects.toMatchObject({
      code: "INVALID",
    });
  await expect(db.execute("PRAGMA foreign_keys = OFF")).rejects.toThrow("connect()");
  await expect(db.execute("CREATE TEMP TABLE m (v)")).rejects.toThrow("outside a transaction");
  for (const pragma of ["case_sensitive_like = ON", "max_page_count = +9"])
    await expect
      .soft(db.connect().execute(`PRAGMA ${pragma}`))
      .rejects.toThrow(pragma.split(" ")[0]);
  await db.batch([
    "PRAGMA foreign_keys = ON",
    "PRAGMA journal_mode = WAL",
    "CREATE TEMP TABLE m (v)",
  ]);
  expect(await db.query("SELECT v FROM n")).toEqual([{ v: 5 }]);
});

it("fails only the writes that violate a deferred foreign key", async () => {
  const schema =
    "CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p UNIQUE REFERENCES p DEFERRABLE INITIALLY DEFERRED)";
  const db = await open({ dataDir: scratchDirectory(), migrations: [schema] });
  const results = await Promise.allSettled(
    ["c", "p", "c"].map((table) => db.execute(`INSERT INTO ${table} VALUES (1)`)),
  );
  expect(results.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "fulfilled"]);
  const insert = () =>
    db.transaction((tx) => tx.execute("INSERT INTO c VALUES (2)"), { requestId: "a" });
  await expect(insert()).rejects.toMatchObject({ code: "SQLITE_CONSTRAINT_FOREIGNKEY" });
  await db.execute("INSERT INTO p VALUES (2)");
  expect([await insert(), await insert()]).toMatchObject([{ replayed: false }, { replayed: true }]);
  const closing = [3, 4].map((id) => db.execute(`CREATE TABLE t${id} (v)`));
  await Promise.all([...closing, db.close()]);
});

it("replays a call at level 8 with the error messages of 0.4.0", async () => {
  // The log ends with an unapplied call of `probe`. The JSON has the outcome of each statement.
  const dataDir = unpackReleased("37652fb", "messages", scratchDirectory());
  const expected = releasedJson<[sql: string, outcome: unknown][]>("37652fb", "messages");
  let seen: unknown[] = [];
  const probe = (tx: Transaction) => {
    seen = expected.map(([sql]) => {
      try {
        return [sql, tx.execute(sql).rows];
      } catch (error) {
        return [sql, String(error)];
      }
    });
    tx.reject("CONFLICT", "undone");
  };
  await open({ dataDir, transactions: { probe } });
  expect(seen).toEqual(expected);
});
