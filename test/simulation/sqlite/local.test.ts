/** Where the statements of a transaction run, and what the gate learns of them. */

import { expect, it, vi } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { taking } from "./sim-writer.ts";
import { SqliteCluster, type SqliteMember } from "./sqlite-cluster.ts";

const SCHEMA = "CREATE TABLE t (v)";
const INSERT = "INSERT INTO t VALUES (1)";

/** @returns whether the member's own writer ran the statement */
async function transact(member: SqliteMember, sql = INSERT): Promise<boolean> {
  const connection = member.connect();
  await connection.begin("immediate");
  await connection.execute(sql);
  const isLocal = connection.direct !== undefined;
  await connection.commit();
  return isLocal;
}

it.for(["raft", "ha_standby", "multi_region"] as const)(
  "LT-1 %s: each member runs its own statements, also directly after another's commit",
  async (mode) => {
    const settings = mode === "multi_region" ? { NORNICDB_CLUSTER_PRIMARY_REGION: "eu" } : {};
    const cluster = await SqliteCluster.start(mode, SCHEMA, { settings });
    const { members } = cluster;
    const all = Promise.all(members.map((member) => transact(member)));
    expect(await cluster.run(all)).toEqual(members.map(() => true));
    expect(await cluster.rows("SELECT count(*) FROM t")).toEqual([[BigInt(members.length)]]);
  },
);

it.for(["has another version of SQLite", "does not trust its file"])(
  "LT-1 a follower that %s runs on the leader",
  async (cause) => {
    const cluster = await SqliteCluster.start("raft", SCHEMA);
    if (cause.includes("trust")) cluster.follower.isTrusted = false;
    else Object.assign(cluster.follower.writer.writer, { engine: "SQLite 3.0.0" });
    expect(await cluster.run(transact(cluster.follower))).toBe(false);
    expect(await cluster.rows("SELECT count(*) FROM t")).toEqual([[1n]]);
  },
);

it("LT-1 uses the leader's time", async () => {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const { clock } = cluster.follower.writer.system;
  vi.spyOn(clock, "wallMs").mockImplementation(() => cluster.time.wallMs() + 3_600_000);
  const sql = "INSERT INTO t VALUES (unixepoch('subsec') * 1000)";
  const beforeMs = cluster.time.wallMs();
  expect(await cluster.run(transact(cluster.follower, sql))).toBe(true);
  const [[storedMs]] = await cluster.rows("SELECT v FROM t");
  expect(storedMs).toBeGreaterThanOrEqual(beforeMs);
  expect(storedMs).toBeLessThanOrEqual(cluster.time.wallMs());
});

it("LT-3 a follower that lags runs on the leader, and waits only once", async () => {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const { leader, follower, time } = cluster;
  await cluster.run(leader.execute(taking(3_000, INSERT)));
  const timed = async () => {
    const startMs = time.monotonicMs();
    return [await cluster.run(transact(follower)), time.monotonicMs() - startMs];
  };
  expect(await timed()).toEqual([false, expect.closeTo(300, -2)]);
  expect(await timed()).toEqual([false, expect.closeTo(50, -2)]);
  await time.advance(3_000);
  expect(await timed()).toEqual([true, expect.closeTo(50, -2)]);
});

it.for(["leader", "follower"] as const)(
  "LT-3 on the %s, neither a long statement nor a series of short ones is idle time",
  async (role) => {
    const cluster = await SqliteCluster.start("raft", SCHEMA);
    const connection = cluster[role].connect();
    await cluster.run(connection.begin("immediate"));
    const waiting = cluster.leader.execute(INSERT, { timeoutMs: 60_000 });
    await cluster.run(connection.execute(taking(8_000, "SELECT 1")));
    for (let count = 0; count < 3; count += 1)
      await cluster.run(delay(cluster.time, 3_000).then(() => connection.execute(INSERT)));
    const { index } = await cluster.run(connection.commit());
    expect((await cluster.run(waiting)).index).toBeGreaterThan(index);
  },
);

it("LT-3 replaces a leader whose own transaction has left an endless statement", async () => {
  const settings = { NORNICDB_CLUSTER_APPLY_TIMEOUT: "3s" };
  const cluster = await SqliteCluster.start("raft", SCHEMA, { settings });
  const { leader, follower } = cluster;
  const connection = leader.connect();
  await cluster.run(connection.begin("immediate"));
  const endless = connection.execute(taking(600_000, INSERT)).catch(({ code }) => code);
  await cluster.time.advance(6_000);
  expect([leader.events.includes("apply_stalled"), cluster.leader]).toEqual([true, leader]);
  await cluster.run(connection.close());
  expect(await endless).toBe("SQLITE_ABORT_ROLLBACK");
  await cluster.run(follower.execute(INSERT));
  expect(cluster.leader).not.toBe(leader);
});

it("rejects 'localtime' from another zone in a transaction that runs on the leader", async () => {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const connection = cluster.follower.connect({ write: { timeoutMs: 5_000 } });
  connection.zone = 255;
  await cluster.run(connection.begin("immediate"));
  const read = cluster.run(connection.execute("SELECT datetime(0, 'unixepoch', 'localtime')"));
  await expect(read).rejects.toThrow("the same TZ on every member");
});
