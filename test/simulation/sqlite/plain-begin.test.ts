/** A plain BEGIN of a driver takes the write lock, and must still behave like a reader of a WAL file. */

import { describe, expect, it } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { ThreadLock } from "../../../pkg/sqlite/drivers/server/thread-lock.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { handleOn } from "./driver-handle.ts";
import { SqliteCluster } from "./sqlite-cluster.ts";

const SCHEMA = "CREATE TABLE t AS SELECT 0 AS n";
const READ = "SELECT n FROM t";
const INCREMENT = "UPDATE t SET n = n + 1";
const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? runsOf(4));

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => "ok",
    ({ code }) => code,
  );

async function elapsedMs(cluster: SqliteCluster, call: Promise<unknown>): Promise<number> {
  const startMs = cluster.time.monotonicMs();
  await cluster.run(call);
  return cluster.time.monotonicMs() - startMs;
}

describe.each(["standalone", "raft", "ha_standby"] as const)("%s", (mode) => {
  it("WG-12 a write waits 1 s or half its busy timeout, and the reader keeps its snapshot", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { leader, follower } = cluster;
    const cases = [
      [5_000, 1_000, INCREMENT],
      [600, 300, `BEGIN IMMEDIATE; ${INCREMENT}; COMMIT`],
      [0, 0, INCREMENT],
      [0, 0, `BEGIN; ${INCREMENT}; COMMIT`],
    ] as const;
    let n = 0;
    for (const [own, other] of [
      [leader, follower],
      [follower, leader],
    ])
      for (const [busyMs, waitMs, write] of cases) {
        const reader = handleOn(own, { level: mode === "standalone" ? "ONE" : undefined });
        await cluster.run(reader(`BEGIN; SAVEPOINT s; ${READ}`));
        const ms = await elapsedMs(cluster, handleOn(other, { busyMs })(write));
        expect(ms).toBeGreaterThanOrEqual(waitMs);
        expect(ms).toBeLessThan(waitMs + 400);
        expect(await cluster.run(reader(`RELEASE s; ${READ}`))).toBe(n);
        expect(await cluster.run(codeOf(reader(INCREMENT)))).toBe("SQLITE_BUSY_SNAPSHOT");
        expect(await cluster.run(reader(READ))).toBe(n);
        await cluster.run(reader("COMMIT"));
        n += 1;
      }
  });

  it("WG-12 a plain BEGIN waits 4 s, and a transaction that has written keeps the lock", async () => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const [first, second] = [cluster.follower, cluster.leader].map((one) => handleOn(one));
    await cluster.run(first(`BEGIN; ${READ}`));
    await cluster.time.advance(10_000);
    const ms = await elapsedMs(cluster, second("BEGIN"));
    expect(ms).toBeGreaterThanOrEqual(4_000);
    expect(ms).toBeLessThan(4_400);
    // Nothing has changed what the first one has read.
    await cluster.run(first(INCREMENT));
    const write = handleOn(cluster.leader, { busyMs: 2_000 })(INCREMENT);
    expect(await cluster.run(codeOf(write))).toBe("SQLITE_BUSY");
    await cluster.run(first("COMMIT"));
    expect(await cluster.run(second(READ))).toBe(1);
    await cluster.run(second(`${INCREMENT}; COMMIT`));
  });
});

it("WG-12 a write outlasts any number of readers", async () => {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const readers = Array.from({ length: 8 }, () =>
    handleOn(cluster.follower, { busyMs: 60_000 })(`BEGIN; ${READ}`),
  );
  await cluster.time.advance(100);
  await cluster.run(handleOn(cluster.follower)(`BEGIN IMMEDIATE; ${INCREMENT}; COMMIT`));
  expect(await cluster.run(Promise.all(readers))).toEqual(new Array(8).fill(0));
});

it("WG-12 a plain BEGIN that waits for the lock makes no write of its thread fail", async () => {
  const cluster = await SqliteCluster.start("raft", SCHEMA);
  const { leader, follower } = cluster;
  const thread = new ThreadLock(follower.connectionDeps);
  await cluster.run(handleOn(leader)(`BEGIN; ${READ}`));
  const waiter = handleOn(follower, { thread });
  const begun = waiter("BEGIN");
  await cluster.time.advance(100);
  await cluster.run(handleOn(follower, { thread, busyMs: 1_000 })(INCREMENT));
  await cluster.run(begun.then(() => waiter(`${INCREMENT}; ROLLBACK`)));
  expect(await cluster.rows(READ)).toEqual([[1n]]);
});

it.for(["raft", "ha_standby"] as const)(
  "WG-12 %s: a reader outlives its leader, and may then write",
  async (mode) => {
    const cluster = await SqliteCluster.start(mode, SCHEMA);
    const { leader, follower } = cluster;
    const reader = handleOn(follower);
    await cluster.run(reader(`BEGIN; PRAGMA defer_foreign_keys = ON; ${READ}`));
    leader.kill();
    expect(await cluster.run(reader(`SAVEPOINT s; ${READ}`))).toBe(0);
    await cluster.run(leader.start());
    await cluster.time.advance(10_000);
    await cluster.run(reader(`UPDATE t SET n = 7; ROLLBACK TO s; ${INCREMENT}; COMMIT`));
    expect(await cluster.run(handleOn(cluster.leader)(READ))).toBe(1);
  },
);

it.for([
  ["raft", "follower"],
  ["raft", "leader"],
  ["ha_standby", "follower"],
  ["ha_standby", "leader"],
] as const)("WG-12 %s: at ONE, a %s that is cut off reads at once", async ([mode, role]) => {
  const cluster = await SqliteCluster.start(mode, SCHEMA);
  const member = cluster[role];
  const reader = handleOn(member, { level: "ONE" });
  await cluster.time.advance(1_000);
  cluster.isolate(member, true);
  const waits = [];
  for (let round = 0; round < 12; round += 1) {
    waits.push(await elapsedMs(cluster, reader(`BEGIN; ${READ}; COMMIT`)));
    await cluster.time.advance(500);
  }
  // The node takes some time to notice that its leader is silent.
  expect(Math.max(...waits), String(waits)).toBeLessThan(1_200);
  expect(Math.max(...waits.slice(2)), String(waits)).toBeLessThan(50);

  cluster.isolate(member, false);
  await cluster.time.advance(10_000);
  await cluster.run(reader("BEGIN"));
  expect(await elapsedMs(cluster, handleOn(cluster.leader)(INCREMENT))).toBeGreaterThan(1_000);
});

it("HA-51 without an arbiter, a primary that has lost its standby reads at once", async () => {
  const settings = { NORNICDB_CLUSTER_HA_ARBITER: "peer", NORNICDB_CLUSTER_HA_ARBITER_ADDR: "" };
  const cluster = await SqliteCluster.start("ha_standby", SCHEMA, { settings });
  const reader = handleOn(cluster.leader);
  cluster.isolate(cluster.follower, true);
  await cluster.time.advance(10_000);
  expect(await elapsedMs(cluster, reader(`${READ}; BEGIN; ${READ}; COMMIT`))).toBeLessThan(50);
});

it.for(["LEADER", "ONE"] as const)(
  "WG-12 at %s, three members that each read and then write get no error",
  async (level) => {
    const cluster = await SqliteCluster.start("raft", SCHEMA);
    const work = async (exec: ReturnType<typeof handleOn>) => {
      for (let round = 0; round < 30; round += 1)
        await exec(`UPDATE t SET n = ${(await exec(`BEGIN; ${READ}`)) + 1}; COMMIT`);
    };
    await cluster.run(Promise.all(cluster.members.map((one) => work(handleOn(one, { level })))));
    expect(await cluster.rows(READ)).toEqual([[90n]]);
  },
);

async function simulate(mode: "raft" | "ha_standby", seed: number): Promise<void> {
  const cluster = await SqliteCluster.start(mode, SCHEMA, { seed });
  const random = cluster.world.random.fork("load");
  const pause = (...choices: number[]) => delay(cluster.time, random.pick(choices));
  const open = () =>
    handleOn(random.pick(cluster.members), { busyMs: random.pick([0, 300, 5_000]) });
  let increments = 0;
  const readThenWrite = async () => {
    const exec = open();
    await pause(0, 50, 1_500);
    await exec("BEGIN");
    await pause(0, 0, 1_200);
    const n = await exec(READ);
    // These are near the times at which it is asked to yield.
    await pause(0, 100, 200, 1_000, 1_100, 4_100);
    expect(await exec(READ), "WG-12: a repeated read").toBe(n);
    const code = random.chance(1, 3) || (await codeOf(exec(`UPDATE t SET n = ${n + 1}`)));
    expect([true, "ok", "SQLITE_BUSY", "SQLITE_BUSY_SNAPSHOT"]).toContain(code);
    await pause(0, 0, 1_200);
    await exec("COMMIT");
    if (code === "ok") increments += 1;
  };
  const write = async () => {
    await pause(0, 500, 2_000, 5_000);
    await handleOn(random.pick(cluster.members), { busyMs: 2_000 })(INCREMENT);
    increments += 1;
  };
  await cluster.run(Promise.all([1, 2, 3, 4].flatMap(() => [readThenWrite(), write()])));
  expect(await cluster.run(handleOn(cluster.leader)(READ)), "WG-1: a lost update").toBe(increments);
  cluster.destroy();
}

it.for(["raft", "ha_standby"] as const)(
  "WG-12 %s: at any timing, no read, commit or patient write fails, and no update is lost",
  { timeout: 60_000 + COUNT * 5_000 },
  async (mode) => {
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1)
      await simulate(mode, seed).catch((cause) => {
        throw new Error(`SIM_SEED=${seed}`, { cause });
      });
  },
);
