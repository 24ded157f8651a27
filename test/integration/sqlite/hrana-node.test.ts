import { statSync } from "node:fs";
import { MessagePort } from "node:worker_threads";
import { createClient } from "@libsql/client";
import Libsql from "libsql";
import { expect, it, vi } from "vitest";
import type { RaftReplicator } from "../../../pkg/api/index.ts";
import type { Transaction } from "../../../pkg/api/sqlite.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { until } from "../../harness/until.ts";
import { open, scratchDirectory, sqlite, type TestDatabase } from "../../support/sqlite/cluster.ts";

const settings = { "hrana.addr": "127.0.0.1:0" };
const migrations = ["CREATE TABLE t (v UNIQUE)"];
const INSERT = "INSERT INTO t VALUES (?) RETURNING v";
const transactions = {
  add: (tx: Transaction, v: string) => tx.execute(INSERT, [v]).rows,
  echo: (_: Transaction, args: unknown) => args,
};

/** The fewest messages to the node's thread in 20 rounds, because a grant can expire in any of them. */
async function messagesOf(work: () => Promise<unknown>): Promise<number> {
  const counts: number[] = [];
  while (counts.length < 20) {
    const posted = vi.spyOn(MessagePort.prototype, "postMessage");
    await work()
      .then(() => counts.push(posted.mock.calls.length))
      .finally(() => posted.mockRestore());
  }
  return Math.min(...counts);
}

/** Blocks this thread until a snapshot has replaced the file. */
function blockUntilReplaced(file: string, inode: number): void {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  for (let polls = 0; polls < 6_000 && statSync(file).ino === inode; polls += 1)
    Atomics.wait(cell, 0, 0, 10);
  expect(statSync(file).ino).not.toBe(inode);
}

it("serves a synchronous driver that blocks the application's thread of every node", async () => {
  const environments = await clusterEnvironments("raft", { NORNICDB_AUTH: "ada:secret" });
  const nodes = await Promise.all(
    environments.map((env) => open({ env, settings, migrations, transactions })),
  );
  const leader = await until("a node leads", async () =>
    nodes.find((db) => db.replicator.isLeader()),
  );
  const follower = nodes.find((db) => db !== leader) as TestDatabase;
  const driver = new Libsql(String(follower.hranaUrl), { authToken: "ada:secret" } as object);
  const insert = driver.prepare("INSERT INTO t VALUES (?)");
  const select = driver.prepare("SELECT v FROM t");
  // MikroORM begins with `all`, so that the driver does not know of the transaction.
  for (const begin of [() => driver.exec("BEGIN"), () => driver.prepare("BEGIN").all()]) {
    begin();
    driver.prepare("INSERT INTO t VALUES (?)").run("x");
    insert.run("y");
    expect(() => insert.run("y")).toThrow("UNIQUE");
    expect(select.all()).toEqual([{ v: "x" }, { v: "y" }]);
    insert.run("z");
    driver.exec("ROLLBACK");
    expect(select.all()).toEqual([]);
  }
  driver.exec("SAVEPOINT s");
  insert.run("undone");
  driver.exec("ROLLBACK TO s");
  driver.exec("RELEASE s");
  driver.transaction(() => ["a", "b"].map((v) => insert.run(v)))();

  const rebuild = `CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
    INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); PRAGMA foreign_keys = OFF; BEGIN;
    CREATE TABLE q (id PRIMARY KEY, v); INSERT INTO q SELECT id, 0 FROM p; DROP TABLE p;
    ALTER TABLE q RENAME TO p; COMMIT; PRAGMA foreign_keys = ON`;
  for (const sql of rebuild.split(";")) driver.prepare(sql).run();
  expect(driver.prepare("SELECT * FROM c JOIN p ON id = p").all()).toEqual([{ p: 1, id: 1, v: 0 }]);
  expect(() => driver.exec("INSERT INTO c VALUES (2)")).toThrow("FOREIGN KEY");
  expect(driver.prepare("SELECT v FROM t").all()).toEqual([{ v: "a" }, { v: "b" }]);

  const call = follower.transaction("add", "never");
  driver.prepare("SELECT 1").all();
  insert.run("c");
  await expect(call).rejects.toThrow("application thread is blocked");
  expect((await follower.transaction("add", "d")).result).toEqual([{ v: "d" }]);

  const values = async (db: TestDatabase, level?: "ONE") =>
    (await db.query("SELECT group_concat(v, '') AS v FROM t", [], { level }))[0]?.v;
  expect(await messagesOf(() => values(leader))).toBe(0);
  expect(await messagesOf(() => Promise.all(nodes.map(() => values(follower))))).toBe(1);
  expect(await messagesOf(() => values(follower, "ONE"))).toBe(0);

  const { ino } = statSync(follower.path);
  const reseeded = (leader.replicator as RaftReplicator).reseed(follower.replicator.nodeId());
  blockUntilReplaced(follower.path, ino);
  await reseeded;

  const led = new Promise((resolve) =>
    follower.whileLeader((task) => resolve(task.execute(INSERT, ["e"]))),
  );
  await (leader.replicator as RaftReplicator).transferLeadership({
    to: follower.replicator.nodeId(),
  });
  await led;
  expect(driver.prepare("SELECT group_concat(v, '') AS v FROM t").all()).toEqual([{ v: "abcde" }]);
  for (const db of nodes) expect(await values(db)).toBe("abcde");
  insert.run("f");
  expect(await Promise.all([values(follower, "ONE"), ...nodes.map((db) => values(db))])).toEqual(
    Array(4).fill("abcdef"),
  );
});

class Price {
  readonly #cents = 5;
  get cents(): number {
    return this.#cents;
  }
}

class RetryOptions {
  get requestId(): string {
    return "once";
  }
}

/** Calls with arguments that a structured clone would change or refuse. */
async function passInstances(db: TestDatabase): Promise<unknown[]> {
  const connection = db.connect();
  const calls = [new Price(), new URL("file:///"), Math.abs, new Proxy({ cents: 1 }, {})].flatMap(
    (price) => [
      () => db.transaction("echo", { price }),
      () => db.transaction((tx) => tx.execute("DELETE FROM t WHERE 0").then(() => price)),
      () => db.query("SELECT :cents", price),
      () => db.query("SELECT 1", [], { price }),
      () => db.execute(INSERT, [price]),
      () => db.batch([{ sql: INSERT, params: [price] }]),
      () => connection.execute("SELECT :cents", price),
    ],
  );
  const retried = () => db.transaction("echo", { signal: 1, read: {} }, new RetryOptions());
  const inherited = () => db.replicator.read(Object.create({ level: "NEWEST" }));
  const outcomes: unknown[] = [];
  for (const call of [...calls, retried, retried, inherited])
    outcomes.push(await call().then(({ index, term, ...rest }) => rest, String));
  return outcomes;
}

async function useHandle(db: TestDatabase): Promise<unknown[]> {
  const failure = (error: Error & { code: string }) => [
    error.constructor,
    error.code,
    error.message,
  ];
  const controller = new AbortController();
  const { replicator } = db;
  const watch = db.watch({
    read: ({ query }) => query("SELECT x'01' AS v"),
    signal: controller.signal,
  });
  const seen: unknown[] = [(await watch.next()).value.state, db.version, replicator.constructor];
  seen.push(
    (await db.execute(INSERT, [Buffer.from("a")])).rows,
    (await watch.next()).value.command,
    (await db.transaction("add", 2n ** 60n)).result,
    (await watch.next()).value.result,
  );
  const waiting = watch.next();
  controller.abort();
  seen.push(
    await waiting,
    (await db.transaction((tx) => tx.query(INSERT, ["b"]))).result,
    await db.batch([{ sql: INSERT, params: ["b"] }]).catch(failure),
    await db.execute(INSERT, ["c"], { signal: controller.signal }).catch(failure),
    await db.query("SELECT v, :signal FROM t", { signal: 1 }, { rowMode: "array" }),
    [replicator.isLeader(), replicator.mode(), (await db.health()).healthy],
    await passInstances(db),
  );
  const snapshot = await replicator.snapshot();
  let missing = snapshot.sizeBytes;
  for await (const chunk of snapshot.chunks()) missing -= chunk.length;
  await snapshot.close();
  const unfinished = db.watch().next();
  seen.push(await Promise.all([db.query("SELECT 2", [], { level: "QUORUM" }), db.close()]));
  return [...seen, missing, await unfinished, await db.query("SELECT 1").catch(({ code }) => code)];
}

it("keeps the behaviour of the handle when the node has its own thread", async () => {
  const definition = { migrations, transactions, version: 3 };
  const dataDir = scratchDirectory();
  const db = await open({ ...definition, dataDir, settings });
  const url = String(db.hranaUrl);
  await expect(open({ dataDir })).rejects.toThrow(/lock|in use/);
  const taken = open({
    dataDir: scratchDirectory(),
    settings: { "hrana.addr": new URL(url).host },
  });
  await expect(taken).rejects.toMatchObject({ details: { field: "NORNICDB_HRANA_ADDR" } });
  const plain = await open({ ...definition, dataDir: scratchDirectory() });
  expect(await useHandle(db)).toEqual(await useHandle(plain));
  await expect(createClient({ url }).execute("SELECT 1")).rejects.toThrow("fetch failed");
  const failing = open({
    ...definition,
    dataDir,
    settings,
    migrations: [...migrations, "DROP TABLE x"],
  });
  await expect(failing).rejects.toThrow(sqlite.SqliteError);
});
