import { randomBytes } from "node:crypto";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import type { Transaction } from "../../../pkg/api/sqlite.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { until } from "../../harness/until.ts";
import { open, scratchDirectory, type TestDatabase } from "../../support/sqlite/cluster.ts";
import { callAny, leaderOf, SqliteProcess } from "../../support/sqlite/node-process.ts";

const migrations = [
  `CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE VIRTUAL TABLE f USING fts5(a);
   INSERT INTO f VALUES ('one two'), ('three'); CREATE VIRTUAL TABLE w USING fts5vocab(f, instance)`,
];
const SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT ?)";
const PATIENT = { timeoutMs: 60_000 };

async function followerOf(transactions: object, settings = {}) {
  const environments = await clusterEnvironments("raft", settings);
  const nodes = await Promise.all(
    environments.map((env) => open({ env, migrations, transactions })),
  );
  await until("a node leads", async () => nodes.some((db) => db.replicator.isLeader()));
  return { nodes, db: nodes.find(({ replicator }) => !replicator.isLeader()) as TestDatabase };
}

it("runs a function once, and fails only the call that fails", async () => {
  let runs = 0;
  const { nodes, db } = await followerOf({
    overflow: () => Math.max(...new Array(2_000_000).fill(1)),
    probe(tx: Transaction) {
      runs += 1;
      for (let id = 1; id < 100; id += 1) {
        try {
          tx.execute("INSERT INTO t VALUES (?, ?)", [id, Date.now() + Math.random()]);
          tx.query(`${SERIES} SELECT sum(i) FROM n`, [2e6]);
          return [id, tx.index];
        } catch {}
      }
    },
  });
  await db.execute("INSERT INTO t VALUES (1, 0)");
  await expect(
    db.execute("REPLACE INTO f (rowid, a) SELECT doc, term FROM w"),
  ).rejects.toMatchObject({ code: "SQLITE_ABORT" });
  await expect(db.transaction("overflow")).rejects.toThrow("call stack");
  const after = await db.transaction("probe", undefined, PATIENT);
  const contents = await Promise.all(
    nodes.map((one) => one.query("SELECT * FROM t", [], { after })),
  );
  expect(contents).toEqual(nodes.map(() => contents[0]));
  expect([runs, after.result]).toEqual([1, [2, after.index]]);
});

it("honours a long timeout on a follower, but not in a transaction whose node has stopped", async () => {
  const { nodes, db } = await followerOf({});
  const other = nodes.find((one) => one !== db && !one.replicator.isLeader()) as TestDatabase;
  const holder = other.connect({ write: { timeoutMs: 600_000 } });
  await holder.execute("BEGIN IMMEDIATE");
  const slow = db.execute("INSERT INTO t VALUES (1, 0)", [], PATIENT);
  // With the expiry of the lock, this wait exceeds the default timeout of the write above.
  await expect(db.transaction(() => {})).rejects.toThrow();
  await other.close();
  expect(await slow).toMatchObject({ changes: 1, replayed: false });
});

it("loses one node to an endless statement, and needs no skipped entry", async () => {
  const environments = await clusterEnvironments("raft", { NORNICDB_CLUSTER_APPLY_TIMEOUT: "2s" });
  const nodes = environments.map((env) => new SqliteProcess(env, { migrations }));
  await Promise.all(nodes.map((node) => node.call("ready")));
  const leader = await leaderOf(nodes);
  const others = nodes.filter((node) => node !== leader);
  await expect(
    others[0]?.call("execute", `${SERIES} INSERT INTO t (v) SELECT sum(i) FROM n`, [-1]),
  ).rejects.toThrow();
  const after = await callAny(others, 0, "execute", "INSERT INTO t VALUES (1, 0)", [], {
    requestId: "a",
  });
  expect(await leader.call("health")).toMatchObject({ healthy: false });
  await leader.kill();
  leader.start();
  for (const node of nodes)
    expect(await callAny([node], 0, "query", "SELECT id FROM t", [], { after })).toEqual([
      { id: 1 },
    ]);
});

it("gives reads and writes the same time after the clock was set back", async () => {
  const options = {
    dataDir: scratchDirectory(),
    migrations,
    env: { NORNICDB_CLUSTER_THREADS: "single" },
  };
  const ahead = await open(options);
  const { now } = Date;
  const clock = vi.spyOn(Date, "now").mockImplementation(() => now() + 86_400_000);
  onTestFinished(() => clock.mockRestore());
  await ahead.execute("SELECT 1");
  await ahead.close();
  clock.mockRestore();
  const db = await open(options);
  expect((await db.health()).clockSkewMs).toBeGreaterThan(86_000_000);
  await db.execute("INSERT INTO t VALUES (1, ?)", [Date.now() / 1_000 + 3_600]);
  expect(await db.execute("DELETE FROM t WHERE v < unixepoch()")).toMatchObject({ changes: 0 });
});

it("finishes a stalled write that delays no other, or that its caller retries", async () => {
  const { nodes, db } = await followerOf({}, { NORNICDB_CLUSTER_APPLY_TIMEOUT: "2s" });
  const leader = nodes.find(({ replicator }) => replicator.isLeader()) as TestDatabase;
  const { term } = await db.execute("SELECT 1", [], PATIENT);
  // The lock makes the write as slow as the test needs.
  const other = new Database(leader.path).exec("BEGIN IMMEDIATE");
  onTestFinished(() => void other.close());
  const insert = (requestId: string, timeoutMs: number) =>
    leader.execute("INSERT INTO t (v) VALUES (?)", [requestId], { requestId, timeoutMs });
  await expect(insert("slow", 100)).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
  await until("the write stalls", async () => /stalled/.test(`${(await leader.health()).reason}`));
  const retry = insert("slow", 60_000);
  await expect(insert("waiting", 1_500)).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
  other.close();
  expect(await retry).toMatchObject({ term, replayed: true, lastInsertRowid: 1 });
});

it("logs a function whose statements exceed the size of an entry", async () => {
  const blobs = Array.from({ length: 17 }, () => randomBytes(2 ** 20));
  const fill = vi.fn((tx: Transaction) =>
    blobs.map((blob) => tx.execute("INSERT INTO t (v) VALUES (?)", [blob]).lastInsertRowid),
  );
  const { db } = await followerOf({ fill });
  const watch = db.watch({ read: () => null });
  await watch.next();
  const call = () => db.transaction("fill", undefined, { ...PATIENT, requestId: "once" });
  const insert = () => db.execute("INSERT INTO t (v) VALUES (0)", [], PATIENT);
  const events = (async () => [await watch.next(), await watch.next()])();
  const result = blobs.map((_, at) => at + 2);
  expect(await Promise.all([insert(), call(), insert(), call()])).toMatchObject([
    { lastInsertRowid: 1 },
    { result, replayed: false },
    { lastInsertRowid: 19 },
    { result, replayed: true },
  ]);
  const rows = await db.query<{ v: Buffer }>("SELECT v FROM t WHERE v <> 0");
  expect(Buffer.concat(rows.map(({ v }) => v)).equals(Buffer.concat(blobs))).toBe(true);
  expect((await events)[1]?.value).toMatchObject({ command: { name: "fill" }, result });
  expect(fill).toHaveBeenCalledOnce();
});

it("survives a failing first command of a standalone log", async () => {
  const dataDir = scratchDirectory();
  const failing = `${migrations[0]}; REPLACE INTO f (rowid, a) SELECT doc, term FROM w`;
  await expect(open({ dataDir, migrations: [failing] })).rejects.toMatchObject({
    code: "SQLITE_ABORT",
  });
  const db = await open({ dataDir, migrations });
  expect(await db.query("SELECT a FROM f")).toHaveLength(2);
});

it.each([
  ["standalone", true],
  ["raft", true],
  ["raft", false],
  ["ha_standby", true],
] as const)(
  "keeps the order of pipelined writes after a failed commit: %s, leader %s",
  async (mode, leads) => {
    const schema = `CREATE TABLE p (id INTEGER PRIMARY KEY);
    CREATE TABLE t (n, p REFERENCES p DEFERRABLE INITIALLY DEFERRED)`;
    const places =
      mode === "standalone"
        ? [{ dataDir: scratchDirectory() }]
        : (await clusterEnvironments(mode)).map((env) => ({ env }));
    const nodes = await Promise.all(
      places.map((place) => open({ ...place, migrations: [schema] })),
    );
    await until("a node leads", async () => nodes.some((db) => db.replicator.isLeader()));
    const db = nodes.find(({ replicator }) => replicator.isLeader() === leads) as TestDatabase;
    const statements = Array.from({ length: 300 }, (_, n) =>
      n % 50 === 20
        ? `INSERT INTO p VALUES (${n - 17})`
        : `INSERT INTO t VALUES (${n}, ${parentOf(n)})`,
    );
    const oracle = new Database(":memory:").exec(schema);
    const expected = statements.map((sql) => {
      try {
        return oracle.prepare(sql).run().lastInsertRowid;
      } catch (error) {
        return (error as { code: string }).code;
      }
    });
    expect(expected.filter((one) => typeof one === "string")).toHaveLength(6);
    const outcomes = statements.map((sql, n) =>
      db.execute(sql, [], { ...PATIENT, ...(n % 2 === 0 && { requestId: `r${n}` }) }).then(
        ({ lastInsertRowid }) => lastInsertRowid,
        ({ code }) => code,
      ),
    );
    expect(await Promise.all(outcomes)).toEqual(expected);
    const rows = "SELECT rowid, * FROM t";
    expect(await db.query(rows)).toEqual(oracle.prepare(rows).all());
    expect(await db.execute(statements[4] as string, [], { requestId: "r4" })).toMatchObject({
      replayed: true,
      lastInsertRowid: expected[4],
    });
  },
);

/** Each parent is referenced once before it exists, and once after. */
const parentOf = (n: number) => (n % 50 === 3 ? n : n % 50 === 33 ? n - 30 : null);
