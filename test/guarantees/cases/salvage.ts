import { expect } from "vitest";
import type { HaStandbyReplicator } from "../../../pkg/api/index.ts";
import { untilReplicating } from "../../harness/readiness.ts";
import { run } from "../../support/nornicctl.ts";
import type { Cluster } from "../harness/cluster.ts";
import type { Guarantee, Setup } from "../harness/guarantee.ts";
import type { TestNode } from "../harness/node.ts";
import { expectRefusal } from "../harness/steps.ts";

export const ASYNC_PAIR: Setup = { settings: { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" } };

const pairOf = (node: TestNode) => node.handle.replicator as HaStandbyReplicator;

/** Runs `write` on the primary while its standby is stopped, and fails over without those writes. */
export async function loseWrites(cluster: Cluster, write: (primary: TestNode) => Promise<unknown>) {
  const { leader: former, follower: primary } = cluster;
  await cluster.converge();
  await primary.stop();
  await write(former);
  await former.stop();
  await primary.start();
  await expect.poll(() => JSON.stringify(primary.lines)).toContain("may have newer writes");
  await primary.admin("promote", "--force");
  await cluster.start();
  const files = await pairOf(former).listSalvage();
  expect(files).toMatchObject([{ pending: true }]);
  return { former, primary, id: files[0]!.id };
}

export async function scriptOf(node: TestNode, id: string): Promise<string> {
  const endpoint = node.replicator.adminUrl() as string;
  const { exit, err, bytes } = await run(["salvage", "script", id, "--endpoint", endpoint]);
  if (exit !== 0) throw new Error(err);
  return bytes.toString();
}

export async function expectReported(node: TestNode, isReported: boolean): Promise<void> {
  const { problems = [] } = await node.handle.health();
  expect(problems.some(({ code }) => code === "writes_left_behind")).toBe(isReported);
  const listing = node.admin("salvage", "list");
  await (isReported ? expect(listing).rejects.toThrow(/exit 2.*is pending/s) : listing);
}

/** Recovers one member without the last writes of the leader, which then rejoins with the others. */
async function supersede(cluster: Cluster, write: (leader: TestNode) => Promise<unknown>) {
  const former = cluster.leader;
  const primary = cluster.except(former).at(-1) as TestNode;
  const old = cluster.except(primary);
  await cluster.converge();
  await primary.stop();
  await write(former);
  for (const { network } of old) network.cut();
  await Promise.all(old.map((node) => node.stop()));
  await primary.offline("recover", "--yes", "--lost", old.map(({ id }) => id).join());
  await primary.start();
  await primary.handle.ready();
  for (const node of old) await node.rejoin();
  for (const { network } of old) network.heal();
  await Promise.all(old.map((node) => node.start()));
  await Promise.all(old.map(({ handle }) => handle.ready({ timeoutMs: 60_000 })));
  for (const node of old.filter((one) => one !== former))
    for (const { id } of await pairOf(node).listSalvage()) await pairOf(node).discardSalvage(id);
  // The voters return to the first region, as the harness expects.
  if (cluster.layout === "primary_region") {
    await untilReplicating(primary.handle.replicator);
    await former.admin("region", "promote");
  }
  await cluster.start();
  const files = await pairOf(former).listSalvage();
  expect(files).toMatchObject([{ pending: true }]);
  return { former, primary, id: files[0]!.id };
}

async function loseOneWrite(cluster: Cluster) {
  const lose = cluster.mode === "ha_standby" ? loseWrites : supersede;
  const lost = await lose(cluster, (node) => node.put("lost-key", "lost-value"));
  await cluster.put(lost.primary);
  expect(await lost.former.admin("salvage", "show", lost.id)).toMatch(/lost-key.*lost-value/);
  await expectReported(lost.former, true);
  return lost;
}

async function expectRecovered(cluster: Cluster, former: TestNode, id: string): Promise<void> {
  cluster.model["lost-key"] = "lost-value";
  await cluster.converge();
  await former.admin("salvage", "discard", id);
  await expectReported(former, false);
}

export const salvage: readonly Guarantee[] = [
  {
    title:
      "LW-5 LW-6 LW-7 a write that a failover left behind is shown, and reported until recovered",
    setup: ASYNC_PAIR,
    modes: ["ha_standby", "raft"],
    async run(cluster) {
      const { former, id } = await loseOneWrite(cluster);
      await expect(scriptOf(former, id)).rejects.toThrow("only the writes of a SQLite file");
      expect(await former.admin("salvage", "replay", id)).toContain("1 applied");
      await expectReported(former, false);
      await expectRecovered(cluster, former, id);
    },
    needs: {
      capability: "salvageReplay",
      async refused(cluster, reason) {
        const { former, primary, id } = await loseOneWrite(cluster);
        const { runScript } = cluster.driver;
        await expectRefusal(pairOf(former).replaySalvage(id), "CONFLICT", reason);
        await cluster.converge();
        const forced = former.admin("salvage", "replay", id, "--force");
        if (runScript === undefined) {
          expect(await forced).toContain("1 applied");
          await expectReported(former, false);
        } else {
          await expect(forced).rejects.toThrow(`salvage script ${id}`);
          await expectReported(former, true);
          await runScript(primary.handle, await scriptOf(former, id));
        }
        await expectRecovered(cluster, former, id);
      },
    },
  },
];
