import { describe, expect, it } from "vitest";
import { probe } from "../../../pkg/admin/listeners/probes.ts";
import type { ReadLevel, ReplicationError } from "../../../pkg/replication/index.ts";
import { repeated, runsOf } from "../../support/lane-sampling.ts";
import type { Member } from "../slowness/deployment.ts";
import type { Layout } from "../slowness/layout.ts";
import { runScenario, type Scenario } from "./scenario.ts";

const BOUND_MS = 600;
/** The simulated clocks drift by up to 2 %. */
const DRIFT_MS = 15;
const LAYOUTS: readonly Layout[] = [
  { mode: "raft", groups: [["a", "b", "c"]] },
  { mode: "ha_standby", groups: [["a", "b"]], arbiter: "witness", syncMode: "semi_sync" },
  { mode: "multi_region", groups: [["eu1", "eu2", "eu3"], ["us1"]] },
];

async function readOnlyStatus({ replicator }: Member): Promise<number | undefined> {
  const node = { checks: async () => [], health: () => replicator.health() };
  return (await probe(node, "/read-only", {}, false))?.status;
}

/** Writes through one member and reads at another, which must see every write older than the bound. */
async function watch(on: Scenario, writer: Member, reader: Member, ms: number): Promise<void> {
  const { time, random } = on.deployment;
  const acknowledged: { atMs: number; index: number }[] = [];
  const write = async (): Promise<void> => {
    const index = (await on.call(writer)).write?.value?.index;
    if (index !== undefined) acknowledged.push({ atMs: time.monotonicMs(), index });
  };
  const stale: string[] = [];
  const read = (level: ReadLevel): Promise<unknown> => {
    const due = acknowledged.findLast(
      ({ atMs }) => time.monotonicMs() - atMs > BOUND_MS + DRIFT_MS,
    );
    return reader.replicator.read(level).then(
      ({ index }) => index >= (due?.index ?? 0) || stale.push(`${index} lacks ${due?.index}`),
      ({ code }: ReplicationError) => code === "LAGGING" || stale.push(code),
    );
  };
  const pending: Promise<unknown>[] = [];
  for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 15) {
    if (elapsedMs % 300 === 0) pending.push(write());
    pending.push(read(random.pick(["ONE", "LOCAL_ONE"] as const)));
    await on.deployment.sleep(15);
  }
  expect(await readOnlyStatus(reader)).toBe(503);
  await Promise.all(pending);
  expect(acknowledged).not.toEqual([]);
  expect(stale).toEqual([]);
}

describe.each(repeated(LAYOUTS.slice(0, 2), LAYOUTS))("$mode", (layout) => {
  async function run(script: (on: Scenario) => Promise<void>): Promise<void> {
    const settings = layout.groups.flat().map((name) => [name, { MAX_STALENESS: `${BOUND_MS}ms` }]);
    for (let seed = 1; seed <= runsOf(8); seed += 1)
      await runScenario({ ...layout, timings: Object.fromEntries(settings) }, seed, script);
  }

  it("DR-25 an idle cluster stays within the bound, and a read survives a pause of its process", () =>
    run(async ({ deployment, followers }) => {
      for (let round = 0; round < 30; round += 1) {
        for (const member of deployment.members) {
          await member.replicator.read("ONE", { timeoutMs: 10 });
          expect(await readOnlyStatus(member)).toBe(200);
        }
        await deployment.sleep(70);
      }
      const { system, replicator } = followers[0] as Member;
      system?.clock.pause();
      await deployment.sleep(BOUND_MS + 100);
      system?.clock.resume();
      await replicator.read("ONE");
    }));

  it.each(["follower", "leader"])("DR-25 a %s that is cut off stops serving, and resumes", (role) =>
    run(async (on) => {
      const { deployment, leader } = on;
      const follower = on.followers[0] as Member;
      const [reader, writer] = role === "leader" ? [leader, follower] : [follower, leader];
      for (const { name } of deployment.hosts) {
        deployment.network.setLink(reader.name, name, { cut: true });
        deployment.network.setLink(name, reader.name, { cut: true });
      }
      await watch(on, writer, reader, layout.mode === "ha_standby" ? 5_000 : 2_500);
      await expect(reader.replicator.read("ONE")).rejects.toThrow("cluster.max_staleness is 0.6 s");
      await reader.replicator.read("ONE", { maxLagEntries: Number.MAX_SAFE_INTEGER });
      deployment.network.setAll({ cut: false });
      expect(await deployment.waitFor(10_000, () => reader.isReady())).toBe(true);
      await reader.replicator.read("ONE");
    }),
  );

  it("DR-25 a follower whose link from the leader slows down stops serving", () =>
    run(async (on) => {
      const { deployment, leader } = on;
      const reader = on.followers[0] as Member;
      // Small steps keep the gaps between heartbeats below the election timeout.
      const slowDown = async (): Promise<void> => {
        for (let ms = 100; ms <= 800; ms += 100) {
          deployment.network.setLink(leader.name, reader.name, { delayMsMin: ms, delayMsMax: ms });
          await deployment.sleep(300);
        }
      };
      await Promise.all([slowDown(), watch(on, leader, reader, 5_000)]);
      deployment.network.setLink(leader.name, reader.name, { delayMsMin: 1, delayMsMax: 1 });
    }));

  it("DR-25 a connected follower that does not apply stops serving", () =>
    run(async (on) => {
      const reader = on.followers[0] as Member;
      reader.thread.block(3_500);
      await watch(on, on.leader, reader, 1_500);
    }));
});
