import { describe, expect, it } from "vitest";
import { COORDINATE_ACTION } from "../../../pkg/replication/mode/write-gate.ts";
import type { SqlConnection } from "../../../pkg/sqlite/api/connection.ts";
import { taking } from "./sim-writer.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

const SCHEMA = "CREATE TABLE t (v)";
const INSERT = "INSERT INTO t VALUES (1)";
const COUNT = "SELECT count(*) FROM t";
const SHORT_STALL = { settings: { NORNICDB_CLUSTER_APPLY_TIMEOUT: "3s" } };

async function runAll(connection: SqlConnection, ...statements: string[]): Promise<void> {
  for (const sql of statements) await connection.execute(sql);
}

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => "ok",
    ({ code }) => code,
  );

it("WG-6 lets a read wait for the backlog behind a long statement", async () => {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const connection = cluster.follower.connect();
  const backlog = new Array(15).fill(taking(200, INSERT));
  await cluster.run(runAll(connection, taking(7_000, INSERT), ...backlog));
  expect(await cluster.rows(COUNT)).toEqual([[16n]]);
});

describe.each(["raft", "ha_standby"] as const)("%s", (mode) => {
  it("WG-4 commits a transaction that spans a verification round", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const connection = cluster.follower.connect({ write: { timeoutMs: 5_000 } });
    const inserts = new Array(12).fill(taking(3_000, INSERT));
    await cluster.run(runAll(connection, "BEGIN", ...inserts, "COMMIT"));
    expect(cluster.leader.events).toContain("verification_skipped");
  });

  it("WG-5 lets a waiting write outlast an idle transaction", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { follower } = cluster;
    const idle = follower.connect();
    await cluster.run(runAll(idle, "BEGIN", INSERT));
    const waiting = Promise.all([
      follower.execute(INSERT),
      runAll(follower.connect(), INSERT),
      runAll(follower.connect(), "BEGIN IMMEDIATE", INSERT, "COMMIT"),
    ]);
    await cluster.time.advance(1_000);
    const args = { request: { kind: "status" }, timeoutMs: 1_000 };
    const status = await cluster.run(follower.replicator.order(COORDINATE_ACTION, args));
    await cluster.run(waiting);
    expect(status).toMatchObject({ holder: { statements: 1 }, waiters: 1, queuedWrites: 2 });
    expect(await cluster.run(codeOf(idle.execute("COMMIT")))).toBe("SQLITE_ABORT_ROLLBACK");
    expect(await cluster.rows(COUNT)).toEqual([[3n]]);
  });

  it("WG-5 does not count a backlog of statements as a wait for the lock", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { follower } = cluster;
    const backlog = [..."abcdef"].map((name) =>
      codeOf(follower.connect().execute(taking(1_200, `CREATE TABLE ${name} (v)`))),
    );
    await cluster.time.advance(4_000);
    await cluster.run(runAll(follower.connect(), "BEGIN", taking(200, INSERT), "COMMIT"));
    expect(new Set(await cluster.run(Promise.all(backlog)))).toEqual(new Set(["ok"]));
  });

  it("WG-6 finishes a stalled statement whose connection waits", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA, SHORT_STALL);
    const { leader, follower } = cluster;
    const connection = follower.connect();
    const sql = taking(8_000, INSERT);
    for (const call of [
      () => connection.execute(sql),
      () => connection.batch([{ sql }]),
      () => runAll(connection, "BEGIN", sql, "COMMIT"),
    ]) {
      const slow = codeOf(call());
      await cluster.time.advance(500);
      const other = leader.execute(INSERT, { timeoutMs: 30_000 });
      expect(await cluster.run(Promise.all([slow, codeOf(other)]))).toEqual(["ok", "ok"]);
      await cluster.run(connection.execute(COUNT));
    }
    expect(leader.events).toContain("apply_stalled");
    expect(await cluster.rows(COUNT)).toEqual([[6n]]);
  });

  it("WG-6 replaces a stalled leader once the connection has closed", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA, SHORT_STALL);
    const { leader, follower } = cluster;
    const connection = follower.connect();
    const endless = codeOf(connection.execute(taking(1e9, INSERT)));
    await cluster.time.advance(6_000);
    void codeOf(follower.execute("SELECT 1"));
    await cluster.run(connection.close());
    await cluster.time.advance(8_000);
    expect(await endless).not.toBe("ok");
    expect(cluster.leader.name).not.toBe(leader.name);
    expect((await cluster.run(cluster.leader.connect().execute(COUNT))).rows).toEqual([[0n]]);
  });

  it("WG-6 stops waiting for a leader that is out of reach", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { follower, time } = cluster;
    const slow = codeOf(follower.connect().execute(taking(60_000, INSERT)));
    await time.advance(1_000);
    cluster.isolate(follower, true);
    const cutMs = time.monotonicMs();
    expect(await cluster.run(slow)).toBe("COMMIT_UNKNOWN");
    expect(time.monotonicMs() - cutMs).toBeLessThan(6_000);
  });

  it("WG-7 lets a short transaction commit while its leader stops", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { leader, follower } = cluster;
    const connection = follower.connect();
    await cluster.run(runAll(connection, "BEGIN", INSERT));
    const stopped = leader.replicator.shutdown();
    await cluster.time.advance(300);
    await cluster.run(Promise.all([runAll(connection, INSERT, "COMMIT"), stopped]));
    await cluster.time.advance(5_000);
    expect((await cluster.run(connection.execute(COUNT, []))).rows).toEqual([[2n]]);
  });
});
