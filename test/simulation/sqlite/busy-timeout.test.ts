import { expect, it } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { handleOn } from "./driver-handle.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

const INSERT = "INSERT INTO t VALUES (1)";

it.for([
  ["raft", "leader", 300],
  ["raft", "follower", 8_000],
  ["ha_standby", "leader", 8_000],
  ["ha_standby", "follower", 300],
] as const)(
  "WG-5 %s: a lone connection on the %s is not locked out by a marker that takes %i ms",
  async ([mode, role, pauseMs]) => {
    const cluster = await SqliteCluster.start(mode, "CREATE TABLE t (v)");
    const { leader, time } = cluster;
    const { applyBatch } = leader.writer;
    let pauses = 0;
    leader.writer.applyBatch = async (entries) => {
      if (entries.some(({ kind }) => kind === "marker")) {
        pauses += 1;
        await delay(time, pauseMs);
      }
      return applyBatch(entries);
    };
    const exec = handleOn(cluster[role], { busyMs: 0 });
    const scripts = [
      `BEGIN IMMEDIATE; ${INSERT}; COMMIT`,
      `BEGIN; ${INSERT}; COMMIT`,
      `BEGIN IMMEDIATE; ROLLBACK; ${INSERT}`,
      `SAVEPOINT s; ${INSERT}; RELEASE s`,
    ];
    for (const script of scripts) {
      const before = pauses;
      leader.replicator.verify().catch(() => {});
      while (pauses === before) await time.advance(10);
      await cluster.run(exec(script));
      await time.advance(2_000);
    }
    expect(await cluster.rows("SELECT count(*) FROM t")).toEqual([[4n]]);
  },
);

it("WG-5 a wait for the lock ends soon after its leader has become silent", async () => {
  const cluster = await SqliteCluster.start("raft", "CREATE TABLE t (v)");
  const { leader, follower, time } = cluster;
  await cluster.run(handleOn(leader)(`BEGIN; ${INSERT}`));
  const connection = follower.connect();
  await cluster.run(connection.execute("PRAGMA busy_timeout = 600000"));
  const waiting = connection.execute("BEGIN IMMEDIATE").catch(({ code }) => code);
  await time.advance(1_000);
  cluster.isolate(follower, true);
  const cutMs = time.monotonicMs();
  expect(await cluster.run(waiting)).toBe("NO_LEADER");
  expect(time.monotonicMs() - cutMs).toBeLessThan(7_000);
});
