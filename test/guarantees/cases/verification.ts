import { expect } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { type Guarantee, REPLICATED_MODES, SINGLE_THREAD } from "../harness/guarantee.ts";
import type { TestNode } from "../harness/node.ts";

/** Enough to push every earlier snapshot out of the default retention. */
const SNAPSHOTS = 3;

const contentOf = (node: TestNode) => node.read({ level: "ONE" });

async function copiesSetAside({ members }: Cluster): Promise<number[]> {
  const healths = await Promise.all(members.map(({ handle }) => handle.health()));
  return healths.map(({ setAside }) => setAside?.items ?? 0);
}

/** @returns whether verification asked for an operator, whose part this function then plays */
async function corruptAndVerify(
  cluster: Cluster,
  role: "leader" | "follower",
  snapshots: number,
): Promise<boolean> {
  const { driver, model, leader } = cluster;
  const victim = cluster[role];
  const intact = cluster.except(victim);
  const key = cluster.unique("key");
  await cluster.put(leader, key);
  expect(await leader.replicator.verify()).toMatchObject({ result: "equal" });
  await cluster.put(leader);
  await cluster.converge();
  await driver.corrupt(victim.handle, victim.dataDir, key);
  for (let taken = 0; taken < snapshots; taken += 1) {
    await cluster.put(leader);
    for (const node of cluster.members) await node.replicator.compact();
  }
  const before = await copiesSetAside(cluster);
  const { result, then } = await cluster.leader.replicator.verify();
  const isAsked = (then?.result ?? result) !== "equal";
  const after = await copiesSetAside(cluster);
  for (const node of intact) {
    const at = cluster.members.indexOf(node);
    expect(after[at], `the copies that ${node.id} has set aside`).toBe(before[at]);
    expect(await node.read({ level: "QUORUM" }), node.id).toEqual(model);
  }
  if (isAsked) {
    expect(after).toEqual(before);
    expect(await contentOf(victim)).not.toEqual(model);
    for (const { handle } of cluster.members)
      await expect.poll(async () => (await handle.health()).divergence?.nodes).toContain(victim.id);
    await expect(victim.admin("status")).rejects.toThrow("verify --keep");
    await cluster.leader.replicator.keepReplica((intact[0] as TestNode).id);
  }
  await cluster.converge();
  // A second repair of the same process would be reported as a defect of the application.
  await victim.stop();
  await cluster.converge();
  return isAsked;
}

export const verification: readonly Guarantee[] = (["leader", "follower"] as const).flatMap(
  (role): Guarantee[] => [
    {
      title: `HB-12 VF-25 a corrupt ${role} is repaired if its kind of state can check itself, and never copied`,
      setup: SINGLE_THREAD,
      modes: REPLICATED_MODES,
      async run(cluster) {
        const isAsked = await corruptAndVerify(cluster, role, 0);
        const isOutvoted = cluster.mode !== "ha_standby" && role === "follower";
        if (cluster.driver.checksItself || isOutvoted) expect(isAsked).toBe(false);
      },
    },
    {
      title: `HB-12 VF-25 a corrupt ${role} is not copied after snapshots have replaced the log`,
      setup: SINGLE_THREAD,
      modes: REPLICATED_MODES,
      async run(cluster) {
        await corruptAndVerify(cluster, role, SNAPSHOTS);
      },
    },
  ],
);
