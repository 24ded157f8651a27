import { describe, expect, it } from "vitest";
import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { repeated, runsOf } from "../../support/lane-sampling.ts";
import type { Member } from "../slowness/deployment.ts";
import type { Layout } from "../slowness/layout.ts";
import { durationOf, runScenario, type Scenario } from "./scenario.ts";

const LAYOUTS: readonly Layout[] = [
  { mode: "raft", groups: [["a", "b", "c"]] },
  { mode: "ha_standby", groups: [["a", "b", "c"]], arbiter: "witness", syncMode: "semi_sync" },
  { mode: "multi_region", groups: [["eu1", "eu2", "eu3"], ["us1"]] },
];

async function stop(member: Member): Promise<void> {
  await member.replicator.shutdown();
  member.crash("kill");
}

// A region hands over as Raft does, and its store makes a run several times as expensive.
describe.each(repeated(LAYOUTS.slice(0, 2), LAYOUTS))("$mode", (layout) => {
  /** The slow follower alternates with the seed, because ties are broken by their order. */
  async function run(script: (on: Scenario, slow: Member, idle: Member) => Promise<void>) {
    for (let seed = 0; seed < runsOf(16); seed += 1) {
      await runScenario(layout, seed >> 1, (on) =>
        script(on, on.followers[seed % 2] as Member, on.followers[1 - (seed % 2)] as Member),
      );
    }
  }

  it.each(["blocked under writes", "blocked without writes", "slow"])(
    "DR-23 a stopping leader passes over an application that is %s",
    (condition) =>
      run(async ({ deployment, leader, call }, slow, idle) => {
        const { term } = await leader.replicator.health();
        if (condition === "slow") slow.thread.msPerKiB = 3_000;
        else slow.thread.block(4_000);
        for (let count = 0; count < 10; count += 1) {
          if (condition !== "blocked without writes") void call(idle);
          await deployment.sleep(150);
        }
        const stopped = stop(leader);
        expect(durationOf(await call(idle))).toBeLessThan(1_000);
        await stopped;
        expect(await idle.replicator.health()).toMatchObject({ isLeader: true, term: term + 1 });
        slow.thread.msPerKiB = 0;
      }),
  );

  it.each(["stop", "kill"])("DR-24 a blocked successor hands over again after a %s", (how) =>
    run(async ({ deployment, leader, call }, slow, idle) => {
      slow.thread.block(9_000);
      if (how === "stop") await stop(leader);
      else leader.crash("kill");
      await deployment.sleep(how === "kill" && layout.mode === "ha_standby" ? 3_000 : 0);
      expect(durationOf(await call(idle))).toBeLessThan(3_000);
      expect(idle.isLeader).toBe(true);
      await deployment.sleep(5_000);
    }),
  );

  it("DR-24 leadership does not circulate while every application is blocked", () =>
    runScenario(layout, 1, async ({ deployment, leader, followers }) => {
      const { term } = await leader.replicator.health();
      for (const { thread } of followers) thread.block(4_000);
      await stop(leader);
      await deployment.sleep(3_500);
      for (const { replicator } of followers)
        expect((await replicator.health()).term).toBe(term + 1);
    }));
});

it("the successor of a demoted leader lists it as a learner from its election on", () =>
  runScenario(LAYOUTS[0] as Layout, 1, async ({ deployment, leader, followers }) => {
    const demoted = (leader.replicator as RaftReplicator).demoteVoter(leader.name);
    let successor: Member | undefined;
    while (successor === undefined) {
      await deployment.sleep(1);
      for (const one of followers)
        if ((await one.replicator.health()).role === "leader") successor = one;
    }
    expect(await (successor.replicator as RaftReplicator).members()).toContainEqual(
      expect.objectContaining({ id: leader.name, role: "learner" }),
    );
    await demoted;
  }));
