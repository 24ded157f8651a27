import { beforeAll, describe, expect, it, vi } from "vitest";
import { STORAGE_COMMAND_RULES } from "../../../pkg/database/txn/coordinator/command-rules.ts";
import { CommitHistory } from "../../../pkg/database/txn/coordinator/commit-history.ts";
import { Coordinator } from "../../../pkg/database/txn/coordinator/coordinator.ts";
import { WriteHistory } from "../../../pkg/database/txn/coordinator/write-history.ts";
import { NO_SNAPSHOT, type Propose } from "../../../pkg/database/txn/index.ts";
import { LockOwner } from "../../../pkg/database/txn/locks/lock-owner.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { findSeed } from "../support/find-seed.ts";
import { LOCK_MODES, LockCluster, type Running, running } from "./cluster.ts";
import { openSession, runSeed } from "./workload.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(8);

/** A module that is imported during a run would make virtual time pass. */
beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

it.each(LOCK_MODES)(
  "TX-3 TX-4 TX-5 TX-7 TX-8 %s: locks and read validation alone prevent lost updates under crashes and partitions",
  async (mode) => {
    const problems: string[] = [];
    const total = { entity: 0, pattern: 0, serial: 0 };
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const run = await runSeed(mode, seed);
      problems.push(...run.problems.map((text) => `seed ${seed}: ${text}`));
      for (const name of ["entity", "pattern", "serial"] as const)
        total[name] += run.acknowledged[name];
    }
    expect(problems).toEqual([]);
    expect(Math.min(...Object.values(total))).toBeGreaterThan(COUNT);
  },
);

it.each([
  ["follower", "killed"],
  ["follower", "partitioned"],
  ["leader", "killed"],
  ["leader", "partitioned"],
] as const)("TX-6 the locks of a %s that is %s are free within 15 s", async (role, fault) => {
  const cluster = new LockCluster("raft", 1);
  const locks = { exclusive: ["n:1"] };
  const advisory = { key: "a:1", mode: "exclusive" } as const;
  const events: string[] = [];
  await cluster.run(async () => {
    const leader = await cluster.leader();
    const [follower, other] = cluster.machines.filter((machine) => machine !== leader);
    const machine = role === "leader" ? leader : follower!;
    const holder = openSession(running(machine) as Running, () => events.push("disconnected"));
    await holder.begin().lock(locks, { timeoutMs: 0 });
    await holder.lock(advisory, { timeoutMs: 0 });
    const waiter = openSession(running(other!) as Running);
    await cluster.wait(30_000);
    expect(await waiter.lock(advisory, { timeoutMs: 0, noWait: true })).toBe(false);

    const sinceMs = cluster.nowMs;
    if (fault === "killed") machine.end("power");
    else cluster.isolate(machine);
    await waiter.begin().lock(locks, { timeoutMs: 0 });
    await waiter.lock(advisory, { timeoutMs: 0 });
    events.push("granted");
    expect(cluster.nowMs - sinceMs).toBeLessThan(15_000);
  });
  expect(events).toEqual(fault === "killed" ? ["granted"] : ["disconnected", "granted"]);
});

it("RB-7 a transaction waits for the lock of a commit that lacks a quorum, instead of failing", async () => {
  const cluster = new LockCluster("raft", 1);
  await cluster.run(async () => {
    const leader = await cluster.leader();
    const node = running(leader) as Running;
    const put = [{ op: "put_node", id: "a" }];
    const propose: Propose = async (claim) =>
      (await node.service.write(put, { isQuery: true, claim })).receipt;
    const execution = { snapshot: NO_SNAPSHOT, locks: { exclusive: ["n:a"] }, commit: { propose } };
    const commit = () =>
      openSession(node)
        .begin()
        .execute({
          retry: "transaction",
          lockTimeoutMs: 0,
          run: async () => execution,
        });
    const heal = cluster.isolate(leader);
    const first = commit();
    await cluster.wait(400);
    const second = commit();
    await cluster.wait(50);
    heal();
    const [one, other] = await Promise.all([first, second]);
    expect(other.receipt?.index).toBeGreaterThan(one.receipt?.index as number);
  });
});

it("a statement's read barrier waits for the end of a switchover", async () => {
  const cluster = new LockCluster("ha_standby", 1);
  await cluster.run(async () => {
    await cluster.wait(3_000);
    const primary = await cluster.leader();
    const barriers: Promise<unknown>[] = [];
    const switchover = running(primary)?.replicator.order("switch over", {});
    for (let count = 0; count < 100; count += 1) {
      for (const machine of cluster.machines) {
        const barrier = openSession(running(machine) as Running).snapshot("LEADER");
        barriers.push(barrier.then(() => "passed", String));
      }
      await cluster.wait(2);
    }
    await switchover;
    expect(await cluster.leader()).not.toBe(primary);
    expect(new Set(await Promise.all(barriers))).toEqual(new Set(["passed"]));
  });
});

const { admit } = Coordinator.prototype;
const withClaim = (change: object) =>
  vi.spyOn(Coordinator.prototype, "admit").mockImplementation(function (this: Coordinator, claim) {
    return admit.call(this, { ...claim, ...change });
  });

const PLANTED_BUGS = {
  "a commit is admitted without its locks": () => {
    withClaim({ term: undefined });
    vi.spyOn(LockOwner.prototype, "isLost", "get").mockReturnValue(false);
  },
  "read sets are not validated": () => withClaim({ reads: undefined }),
  "a grant ignores the log": () =>
    vi.spyOn(WriteHistory.prototype, "since").mockReturnValue({ index: 0, isComplete: true }),
  "a grant ignores the last holder's commit": () =>
    vi.spyOn(CommitHistory.prototype, "lastConflict").mockReturnValue(0),
  "writes without a transaction pass held locks": () =>
    vi.spyOn(Coordinator.prototype, "isLocked").mockReturnValue(false),
  "a resent commit is appended unchecked": () =>
    vi.spyOn(STORAGE_COMMAND_RULES, "probeOf").mockImplementation((payload) => payload),
  "a holder outlives its lease": () =>
    vi.spyOn(LockOwner.prototype, "lose").mockImplementation(() => {}),
};
const FIRST_SEEDS: Record<string, number> = {
  "writes without a transaction pass held locks": 4,
  "a holder outlives its lease": 2,
};
const SEARCHED_MAX = 40;

describe("the simulation detects a planted bug", () => {
  it.each(Object.entries(PLANTED_BUGS))("%s", async (bug, plant) => {
    plant();
    await findSeed(
      FIRST_SEEDS[bug] ?? 1,
      SEARCHED_MAX,
      async (seed) => (await runSeed("raft", seed)).problems.length > 0,
    );
  });
});
