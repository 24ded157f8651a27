import { expect, it } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { awaitFirstStart } from "../../../pkg/supervisor/first-start.ts";
import { SUPERVISOR_LIMITS } from "../../../pkg/supervisor/limits.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import type { SqliteMember } from "../sqlite/sqlite-cluster.ts";
import { LAYOUTS, type Layout, World } from "./world.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const SEARCH_SEEDS = 100;

/** As Knex does, outside a transaction. */
async function createLock(member: SqliteMember): Promise<void> {
  const connection = member.connect();
  await connection.execute("CREATE TABLE IF NOT EXISTS migration_lock (v)");
  const { rows } = await connection.execute("SELECT 1 FROM migration_lock");
  if (rows.length === 0) await connection.execute("INSERT INTO migration_lock VALUES (0)");
}

/** Starts the command on every member. With an odd seed, the leader dies before its first write. */
async function firstStart(layout: Layout, seed: number, wait: typeof awaitFirstStart) {
  const { cluster, random, nowMs } = await World.start(layout, seed);
  const start = async (member: SqliteMember): Promise<void> => {
    const { replicator, system } = member;
    const progress = async (): Promise<number> => {
      const sql = "SELECT 1 FROM sqlite_schema WHERE name = 'migration_lock'";
      const { rows } = await member.connect({ read: { level: "ONE" } }).execute(sql);
      return rows.length === 0 ? 0 : (await replicator.health()).appliedIndex;
    };
    await delay(system.timers, random.pick([0, 0, random.below(500)]));
    await wait({ ...system, isLeader: () => replicator.isLeader(), progress });
    // The start of a process.
    await delay(system.timers, random.between(200, 220));
    await createLock(member);
  };
  try {
    if (seed % 2 === 1) cluster.leader.kill();
    await cluster.run(Promise.all(cluster.members.filter((one) => one.system).map(start)));
    const durationMs = cluster.time.monotonicMs() - nowMs;
    return { durationMs, locks: (await cluster.rows("SELECT v FROM migration_lock")).length };
  } finally {
    cluster.destroy();
  }
}

it.each(LAYOUTS)("RN-7 commands that start together create one lock: %s", async (layout) => {
  for (let seed = FIRST; seed < FIRST + runsOf(48); seed += 1) {
    const { locks, durationMs } = await firstStart(layout, seed, awaitFirstStart);
    expect(locks, `seed ${seed}`).toBe(1);
    expect(durationMs, `seed ${seed}`).toBeLessThan(SUPERVISOR_LIMITS.firstStart.waitMsMax / 2);
  }
});

it("the simulation exposes followers that do not wait", async () => {
  for (let seed = 2; seed <= SEARCH_SEEDS; seed += 2)
    if ((await firstStart("raft", seed, async () => {})).locks > 1) return;
  expect.fail(`no race in ${SEARCH_SEEDS / 2} seeds`);
});
