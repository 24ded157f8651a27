/** Transactions that hold the write lock and only read. */

import { expect, it } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { SqliteCluster, type SqliteMember } from "./sqlite-cluster.ts";

const SCHEMA = "CREATE TABLE t AS SELECT 0 AS n";
const SEEDS = Array.from({ length: runsOf(3) }, (_, at) => Number(process.env.SIM_SEED ?? 1) + at);

async function read(member: SqliteMember, between = async () => {}) {
  const connection = member.connect();
  try {
    await connection.begin("immediate");
    const [[first]] = (await connection.execute("SELECT n FROM t")).rows;
    await between();
    const [[second]] = (await connection.execute("SELECT n FROM t")).rows;
    return { first, second, receipt: await connection.commit() };
  } finally {
    await connection.close();
  }
}

it.for(["raft", "ha_standby"] as const)(
  "WG-11 %s logs nothing without a request id",
  async (mode) => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { index } = await cluster.run(cluster.leader.execute("UPDATE t SET n = 1"));
    for (const member of cluster.members)
      expect(await cluster.run(read(member))).toMatchObject({ first: 1n, receipt: { index } });
    expect((await cluster.run(cluster.leader.execute("UPDATE t SET n = 2"))).index).toBe(index + 1);

    const connection = cluster.follower.connect({ write: { requestId: "once" } });
    await cluster.run(connection.begin("immediate"));
    expect(await cluster.run(connection.commit("kept"))).toMatchObject({ index: index + 2 });
  },
);

/** @param hasBarrier - false plants the bug of a commit without one */
async function readOnDeposedLeader(hasBarrier: boolean) {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const { leader, follower } = cluster;
  if (!hasBarrier) leader.replicator.read = async () => {};
  const connection = leader.connect();
  cluster.isolate(leader, true);
  // Its lease would answer the barrier, so the grant comes first and the commit after the takeover.
  await cluster.run(connection.begin("immediate"));
  const { rows } = await cluster.run(connection.execute("SELECT n FROM t"));
  await cluster.time.advance(5_000);
  await cluster.run(follower.execute("UPDATE t SET n = 1"));
  return cluster.run(
    connection.commit().then(
      () => rows,
      ({ outcome }) => outcome,
    ),
  );
}

it("WG-11 does not commit on a state that a barrier has not confirmed", async () => {
  expect(await readOnDeposedLeader(true)).toBe("not_applied");
  expect(await readOnDeposedLeader(false)).toEqual([[0n]]);
});

it.for(
  (["raft", "ha_standby"] as const).flatMap((mode) => SEEDS.map((seed) => [mode, seed] as const)),
)(
  "WG-11 %s: under faults, it reads one state that has every acknowledged write (seed %i)",
  async ([mode, seed]) => {
    const cluster = await SqliteCluster.start(mode, SCHEMA, { seed });
    const random = cluster.world.random.fork("load");
    const anyMember = () => random.pick(cluster.members.filter(({ system }) => system));
    let acknowledged = 0n;
    const seen = [];
    const write = async () => {
      const { result } = await anyMember().execute("UPDATE t SET n = n + 1 RETURNING n");
      const n = BigInt(result[0][3][0][0]);
      if (n > acknowledged) acknowledged = n;
    };
    const check = async (least = acknowledged) => {
      const pause = () => delay(cluster.time, random.pick([0, 10, 300]));
      const { first, second } = await read(anyMember(), pause);
      seen.push({ isCurrent: first >= least, isRepeatable: first === second });
    };
    const load = async (rounds: number) => {
      for (let round = 0; round < rounds; round += 1) {
        random
          .pick([write, check])()
          .catch((error) => expect(error.outcome).toBeDefined());
        await cluster.time.advance(random.pick([2, 20, 400]));
      }
    };
    for (const fault of ["isolate", "kill"]) {
      await load(10);
      const victim = cluster.leader ?? anyMember();
      if (fault === "kill") victim.kill();
      else cluster.isolate(victim, true);
      await load(20);
      if (fault === "kill") await cluster.run(victim.start());
      else cluster.isolate(victim, false);
      await cluster.time.advance(6_000);
    }
    expect(seen.length).toBeGreaterThan(3);
    expect(seen).toEqual(seen.map(() => ({ isCurrent: true, isRepeatable: true })));
  },
);
