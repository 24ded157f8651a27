/** The subjects of the scenario suites A to D, for every kind of state in each of its modes. */

import { expect } from "vitest";
import { repeated } from "../support/lane-sampling.ts";
import { DRIVERS } from "./drivers/index.ts";
import type { Cluster } from "./harness/cluster.ts";
import type { Guarantee, Setup } from "./harness/guarantee.ts";
import { cellsOf, testGuarantees } from "./harness/matrix.ts";
import type { TestNode } from "./harness/node.ts";
import { writeOnce } from "./harness/steps.ts";

const setup: Setup = { hasLinks: true };

async function withLatency(
  cluster: Cluster,
  latencyMs: number,
  run: () => Promise<void>,
): Promise<void> {
  cluster.links.setDelay({ latencyMs, jitterPercent: 10 });
  await run().finally(() => cluster.links.setDelay({ latencyMs: 0, jitterPercent: 0 }));
}

async function writeEverywhere(cluster: Cluster): Promise<void> {
  const { members } = cluster;
  await Promise.all(members.flatMap((node) => Array.from({ length: 5 }, () => cluster.put(node))));
  for (const node of members) expect(await node.read({ level: "LEADER" })).toEqual(cluster.model);
}

const SUITES: readonly Guarantee[] = [
  { title: "A: every node takes writes, and reads all of them", setup, run: writeEverywhere },
  {
    title: "B: a restarted node has the writes that it missed",
    setup,
    async run(cluster) {
      const { leader } = cluster;
      const node = cluster.except(leader).at(-1) ?? leader;
      await node.stop();
      if (node !== leader) await cluster.put(leader);
    },
  },
  {
    title: "C: writes and request ids survive a change of leader",
    setup,
    async run(cluster) {
      const { leader } = cluster;
      const retry = await writeOnce(cluster, cluster.follower);
      await leader.stop();
      if (cluster.mode !== "standalone") await cluster.put(await cluster.successorOf(leader));
      await cluster.start();
      for (const node of cluster.members) await retry(node);
    },
  },
  {
    title: "D: writes and reads succeed with a round trip of 300 ms",
    setup,
    run: (cluster) => withLatency(cluster, 150, () => writeEverywhere(cluster)),
  },
];

const SWITCHOVERS: Guarantee = {
  title: "RA-61 switchovers with a round trip of 100 ms fail no write of either region",
  setup,
  run: (cluster) =>
    withLatency(cluster, 50, async () => {
      const { leader, remote } = cluster;
      const retry = await writeOnce(cluster, remote);
      let isSwitching = true;
      const write = async (node: TestNode): Promise<void> => {
        while (isSwitching) {
          const key = cluster.unique("key");
          // A retry within the library may report `replayed`, which `cluster.put` rejects.
          await node.put(key, node.id);
          cluster.model[key] = node.id;
        }
      };
      const switchOver = async (): Promise<void> => {
        for (let round = 0; round < repeated(1, 10); round += 1) {
          expect(await remote.admin("region", "promote")).toBe("us is now the primary region\n");
          // The old leader steps down before it hears from the new one.
          await expect.poll(async () => (await leader.handle.health()).leaderId).toBe(remote.id);
          expect(await leader.admin("region", "status")).toMatch(/^eu +streaming +\d of 3/m);
          await retry(leader);
          expect(await remote.admin("region", "promote", "eu")).toContain("eu is now");
        }
      };
      const done = switchOver().finally(() => {
        isSwitching = false;
      });
      await Promise.all([done, write(leader), write(remote)]);
    }),
};

for (const driver of DRIVERS) {
  const cells = [
    ...SUITES.flatMap((one) => cellsOf(driver, "suites", one)),
    ...cellsOf(driver, "suites", SWITCHOVERS).filter(({ mode }) => mode === "primary_region"),
  ];
  testGuarantees(
    driver,
    cells.map((cell) => ({ ...cell, isInCi: cell.path === "defined/primary_region/suites" })),
  );
}
