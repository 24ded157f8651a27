import path from "node:path";
import Database from "better-sqlite3";
import { expect, it } from "vitest";
import type { RaftReplicator } from "../../../pkg/api/index.ts";
import type { SqliteWrites, Transaction } from "../../../pkg/api/sqlite.ts";
import { clusterEnvironments, type LogLine } from "../../harness/embedded-cluster.ts";
import { untilPeersFollow, untilServing } from "../../harness/readiness.ts";
import { until } from "../../harness/until.ts";
import { open, scratchDirectory, type TestDatabase } from "../../support/sqlite/cluster.ts";
import { contentOf } from "../../support/sqlite/workload.ts";

const INSERT = "INSERT INTO t (v) VALUES (random() || datetime('subsec')) RETURNING v";
const migrations = ["ALTER TABLE t ADD COLUMN w", "INSERT INTO t (v) VALUES ('migrated')"];
const stamp = (tx: Transaction) =>
  tx.execute("UPDATE t SET w = ? RETURNING w", [tx.version]).rows[0]?.w;

const admin = (db: TestDatabase) => db.replicator as RaftReplicator;

async function roles(nodes: readonly TestDatabase[]) {
  const leader = await until("a node leads", async () =>
    nodes.find((db) => db.replicator.isLeader()),
  );
  return { leader, follower: nodes.find((db) => db !== leader) as TestDatabase };
}

async function expectEqual(nodes: readonly TestDatabase[]): Promise<void> {
  const { leader } = await roles(nodes);
  await untilPeersFollow(() => leader.health());
  expect(await admin(leader).verify()).toMatchObject({ result: "equal" });
  for (const db of nodes) expect(contentOf(db.path)).toEqual(contentOf(leader.path));
}

async function startCluster(mode: "raft" | "ha_standby", lines: LogLine[]) {
  const from = path.join(scratchDirectory(), "app.db");
  new Database(from)
    .exec("CREATE TABLE t (v); INSERT INTO t (rowid, v) VALUES (7, 'adopted')")
    .close();
  const environments = await clusterEnvironments(mode, { NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s" });
  const start = (at: number, release: object = { transactions: { stamp } }) =>
    open(
      {
        env: environments[at],
        from: at === 0 ? `${from}.missing` : from,
        migrations,
        baseline: 0,
        ...release,
      },
      lines,
    );
  return { start, nodes: await Promise.all(environments.map((_, at) => start(at))) };
}

it.each(["raft", "ha_standby"] as const)(
  "%s: sets up once, upgrades node by node, and repairs",
  async (mode) => {
    const lines: LogLine[] = [];
    const { start, nodes } = await startCluster(mode, lines);
    for (const db of nodes) {
      expect(await db.query("SELECT rowid, v FROM t")).toEqual([
        { rowid: 7, v: "adopted" },
        { rowid: 8, v: "migrated" },
      ]);
    }
    let { leader, follower } = await roles(nodes);
    const after = await follower.execute(INSERT, [], { requestId: "once" });
    expect(await follower.query("SELECT v FROM t WHERE rowid = 9")).toEqual(after.rows);
    expect(await leader.execute(INSERT, [], { requestId: "once" })).toMatchObject({
      rows: after.rows,
      replayed: true,
    });
    await expect(follower.execute("INSERT INTO t (rowid) VALUES (7)")).rejects.toMatchObject({
      code: "SQLITE_CONSTRAINT_ROWID",
    });
    await follower.transaction("stamp");
    expect((await leader.watch({ after }).next()).value).toMatchObject({
      command: { name: "stamp" },
      result: 1,
    });

    const task = await new Promise<SqliteWrites>((resolve) => leader.whileLeader(resolve));
    await task.execute(INSERT);
    await untilPeersFollow(() => leader.health());
    await admin(leader).transferLeadership();
    await expect(task.execute(INSERT)).rejects.toMatchObject({ code: "NOT_LEADER" });

    for (const [at, old] of nodes.entries()) {
      await old.close();
      const db = await start(at, { version: 2, transactions: { stamp, added: stamp } });
      nodes[at] = db;
      await until("it has rejoined", async () => (await db.health()).healthy);
      await untilServing(nodes);
      await db.execute(INSERT);
      if (at === nodes.length - 1) break;
      expect((await db.transaction("stamp")).result).toBe(1);
      await expect(db.transaction("added")).rejects.toThrow("does not exist in version 1");
    }
    await until("version 2 is in force", async () => nodes.every((db) => db.version === 2));
    ({ leader, follower } = await roles(nodes));
    expect((await follower.transaction("added")).result).toBe(2);
    await expectEqual(nodes);
    expect(
      lines.filter(({ event }) => /repair|diverg|differ|determin|modified/.test(event)),
    ).toEqual([]);

    const watch = follower.watch({ read: ({ query }) => query("SELECT v FROM t WHERE rowid = 7") });
    await watch.next();
    new Database(follower.path).exec("UPDATE t SET v = 'tampered' WHERE rowid = 7").close();
    await until("the write is reported", async () =>
      lines.some(({ event }) => event === "sqlite_file_modified"),
    );
    if (mode === "ha_standby") {
      await until("an operator is asked", async () => "divergence" in (await leader.health()));
      await admin(leader).keepReplica(leader.replicator.nodeId());
    }
    expect((await watch.next()).value).toMatchObject({
      reason: "snapshot",
      state: [{ v: "adopted" }],
    });
    await follower.execute(INSERT);
    await expectEqual(nodes);
    await until("it is healthy", async () => (await follower.health()).reason === null);
  },
);
