import { expect } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { type Guarantee, REPLICATED_MODES, SINGLE_THREAD, THREADED } from "../harness/guarantee.ts";
import type { TestNode } from "../harness/node.ts";
import { addOperatorFiles, compactLogs, restoredContent, writeOnce } from "../harness/steps.ts";

/** Requires exactly one set-aside item of this origin, runs `use` on its path and discards it. */
async function withSetAside(
  node: TestNode,
  origin: string,
  use: (path: string) => Promise<void> = async () => {},
): Promise<void> {
  const items = (await node.setAside()).filter(({ kind }) => kind === origin);
  expect(items).toHaveLength(1);
  const { name, paths } = items[0]!;
  await use(paths[0]!);
  await node.ctl("set-aside", "discard", name);
}

async function expectEqualReplicas(cluster: Cluster): Promise<void> {
  await cluster.converge();
  expect(await cluster.leader.replicator.verify()).toMatchObject({ rounds: [{ result: "equal" }] });
}

export const rejoin: readonly Guarantee[] = [
  {
    title:
      "WI-21 a rejoin sets the data aside, copies the others', and spares the operator's files",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { driver, follower } = cluster;
      const retry = await writeOnce(cluster, follower);
      await compactLogs(cluster);
      await cluster.converge();
      const old = { ...cluster.model };
      const expectUntouched = addOperatorFiles(follower);
      await follower.stop();
      await follower.rejoin();
      const remaining = follower.files().filter((file) => !follower.operatorFiles.has(file));
      expect(remaining.filter((file) => !/^(set-aside|replication)|lock/i.test(file))).toEqual([]);
      await expectEqualReplicas(cluster);
      await cluster.put(follower);
      await cluster.leader.replicator.transferLeadership({ target: follower.id });
      await retry(follower);
      await withSetAside(follower, "rejoin", async (kept) => {
        if (driver.kind.unsupported.offline) return;
        const file = cluster.newPath();
        await cluster.newNode().offline("snapshot", "save", file, "--offline", "--data-dir", kept);
        expect(await restoredContent(cluster, "snapshot", "restore", file)).toEqual(old);
      });
      expectUntouched();
    },
  },
  {
    title: "a running node rejoins at its next start, if the library knows its files",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { driver, follower } = cluster;
      await cluster.put(follower);
      const request = follower.ctl("rejoin", "--yes");
      if (driver.kind.files.length === 0) return expect(request).rejects.toThrow("ELOCKED");
      expect(await request).toContain("restart the node");
      await follower.stop();
      await expectEqualReplicas(cluster);
      await withSetAside(follower, "rejoin");
    },
  },
  {
    title: "a reseed replaces the state of a running member, and keeps the old one",
    setup: THREADED,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { leader, follower } = cluster;
      await cluster.put(follower);
      await cluster.converge();
      await leader.replicator.reseed(follower.id);
      await expectEqualReplicas(cluster);
      await withSetAside(follower, "repair", async (file) => {
        expect(await restoredContent(cluster, "snapshot", "restore", file)).toEqual(cluster.model);
      });
    },
  },
];
