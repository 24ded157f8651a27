import { rmSync, writeFileSync } from "node:fs";
import { expect } from "vitest";
import { freeBytes } from "../../../pkg/runtime/node/index.ts";
import type { Cluster } from "../harness/cluster.ts";
import type { Guarantee } from "../harness/guarantee.ts";
import { expectRefusal } from "../harness/steps.ts";

/** Less than the default reserve of 16 MiB. */
const FREE_BYTES = 12 * 2 ** 20;

/** Fills the volume, runs `check` with the message that refuses a write, and frees the space. */
async function onLowDisk(
  cluster: Cluster,
  check: (message: string) => Promise<void>,
): Promise<void> {
  const { members, leader, model } = cluster;
  for (const node of members) await cluster.put(node, node.id);
  await cluster.converge();
  const ballast = cluster.newPath();
  writeFileSync(ballast, new Uint8Array(freeBytes(cluster.home) - FREE_BYTES));
  // A leader hands over to any member that has not noticed yet.
  for (const { handle } of members)
    await expect.poll(() => handle.health()).toMatchObject({ state: "read_only" });
  for (const node of members) {
    await expectRefusal(node.put("refused", "1"), "OVERLOADED", "disk");
    expect(await node.read()).toEqual(model);
  }
  await check((await leader.put("refused", "1").catch((error) => error)).message);
  rmSync(ballast);
  await cluster.converge();
  await cluster.put(cluster.follower);
}

export const lowDisk: readonly Guarantee[] = [
  {
    title: "a nearly full disk refuses writes until there is space, but not reads or deletes",
    // The replication thread has to load the kind's rule for deletes.
    setup: { volumeMib: 96, settings: { NORNICDB_CLUSTER_THREADS: "worker" } },
    run: (cluster) =>
      onLowDisk(cluster, async (message) => {
        expect(message).toContain("deletes");
        for (const node of cluster.members) {
          await cluster.driver.remove(node.handle, node.id);
          delete cluster.model[node.id];
          expect(await node.read()).toEqual(cluster.model);
        }
      }),
    needs: {
      capability: "lowDiskDeletes",
      refused: (cluster) =>
        onLowDisk(cluster, async (message) => {
          expect(message).not.toContain("deletes");
          for (const { handle, id } of cluster.members)
            await expectRefusal(cluster.driver.remove(handle, id), "OVERLOADED", "disk");
        }),
    },
  },
];
