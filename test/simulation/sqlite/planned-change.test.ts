import { expect, it } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { SqliteCluster, type SqliteMember } from "./sqlite-cluster.ts";

const SCHEMA = "CREATE TABLE t AS SELECT 0 AS n";
const INCREMENT = "UPDATE t SET n = n + 1";
const SEEDS = Array.from({ length: runsOf(2) }, (_, at) => Number(process.env.SIM_SEED ?? 1) + at);
const MODES = ["raft", "ha_standby", "multi_region"] as const;

function start(mode: (typeof MODES)[number], seed: number): Promise<SqliteCluster> {
  const settings = mode === "multi_region" ? { NORNICDB_CLUSTER_PRIMARY_REGION: "eu" } : {};
  return SqliteCluster.start(mode, SCHEMA, { seed, settings });
}

/** Sends the command through a member that does not lead. */
function changeLeader(
  { members, leader, follower }: SqliteCluster,
  mode: string,
): Promise<unknown> {
  if (mode !== "multi_region") return follower.replicator.transferLeadership();
  const remote = members.find(({ name }) => !name.startsWith(leader.name.slice(0, 2)));
  return remote.replicator.promoteRegion();
}

async function increment(cluster: SqliteCluster, member: SqliteMember, pauseMs: number) {
  const connection = member.connect();
  for (const sql of ["PRAGMA busy_timeout = 30000", "BEGIN IMMEDIATE", INCREMENT])
    await connection.execute(sql);
  await delay(cluster.time, pauseMs);
  for (const sql of [INCREMENT, "COMMIT"]) await connection.execute(sql);
}

it.for(MODES.flatMap((mode) => SEEDS.map((seed) => [mode, seed] as const)))(
  "WG-9 %s: a planned change of leader fails no transaction of any member (seed %i)",
  async ([mode, seed]) => {
    const cluster = await start(mode, seed);
    const random = cluster.world.random.fork("load");
    let committed = 0;
    let isRunning = true;
    const load = Promise.all(
      cluster.members.map(async (member) => {
        for (; isRunning; committed += 1)
          await increment(cluster, member, random.pick([0, 30, 200]));
      }),
    );
    load.catch(() => {});
    for (let round = 0; round < 3; round += 1) {
      await cluster.time.advance(random.between(1_500, 2_000));
      const { leader } = cluster;
      await cluster.run(changeLeader(cluster, mode));
      await cluster.time.advance(500);
      expect(cluster.leader.name).not.toBe(leader.name);
    }
    isRunning = false;
    await cluster.run(load);
    expect(committed).toBeGreaterThan(10);
    // By default, a standby reads without a barrier.
    const reader = cluster.follower.connect({ read: { level: "LEADER" } });
    const { rows } = await cluster.run(reader.execute("SELECT n FROM t"));
    expect(rows).toEqual([[2n * BigInt(committed)]]);
  },
);

it.for(MODES)("WG-9 %s: it waits 4 s for a transaction, and no longer", async (mode) => {
  const cluster = await start(mode, 1);
  for (const [pauseMs, outcome] of [
    [3_900, "ok"],
    [6_000, "SQLITE_ABORT_ROLLBACK"],
  ]) {
    const result = increment(cluster, cluster.follower, pauseMs).then(
      () => "ok",
      ({ code }) => code,
    );
    await cluster.time.advance(100);
    await cluster.run(changeLeader(cluster, mode));
    expect(await cluster.run(result)).toBe(outcome);
    await cluster.time.advance(2_000);
  }
});

it.for([
  ["demoteVoter", "leader"],
  ["demoteVoter", "follower"],
  ["removeMember", "leader"],
  ["removeMember", "follower"],
])("WG-9 %s for the leader, sent to the %s, fails no transaction", async ([method, via]) => {
  const cluster = await start("raft", 1);
  const { leader, follower } = cluster;
  const load = (async () => {
    await increment(cluster, follower, 2_000);
    for (let count = 0; count < 5; count += 1) await increment(cluster, follower, 200);
  })();
  await cluster.time.advance(100);
  await cluster.run(Promise.all([load, cluster[via].replicator[method](leader.name)]));
  expect(cluster.leader.name).not.toBe(leader.name);
  const { rows } = await cluster.run(follower.connect().execute("SELECT n FROM t"));
  expect(rows).toEqual([[12n]]);
});

it("WG-9 the removal of a follower does not wait for a transaction", async () => {
  const cluster = await start("raft", 1);
  const { leader, follower, time } = cluster;
  const transaction = increment(cluster, leader, 3_000);
  await time.advance(100);
  const startMs = time.monotonicMs();
  await cluster.run(leader.replicator.removeMember(follower.name));
  expect(time.monotonicMs() - startMs).toBeLessThan(1_000);
  await cluster.run(transaction);
});

it("WG-9 grants locks again after a change that was refused", async () => {
  const cluster = await start("raft", 1);
  const refused = cluster.leader.replicator.transferLeadership({ target: "nobody" });
  await expect(cluster.run(refused)).rejects.toMatchObject({ code: "INVALID" });
  await cluster.run(increment(cluster, cluster.follower, 0));
});
