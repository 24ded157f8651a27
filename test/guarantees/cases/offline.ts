import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { type Guarantee, SINGLE_THREAD } from "../harness/guarantee.ts";
import type { TestNode } from "../harness/node.ts";
import { restoredContent } from "../harness/steps.ts";

/** Stops a member that has every write, and requires that `inspect` changes none of its files. */
async function inspectStopped(
  cluster: Cluster,
  inspect: (node: TestNode) => Promise<void>,
): Promise<void> {
  const { follower } = cluster;
  await cluster.put(follower);
  await cluster.converge();
  await follower.stop();
  const before = directoryHashes(follower.dataDir);
  await inspect(follower);
  expect(directoryHashes(follower.dataDir)).toEqual(before);
}

/** A stopped standalone node with one write, whose log is complete. */
async function stoppedNode(cluster: Cluster): Promise<{ node: TestNode; index: number }> {
  const node = cluster.newNode();
  await node.start();
  const { receipt } = await node.put("kept", "1");
  await node.stop();
  return { node, index: receipt.index };
}

export const offline: readonly Guarantee[] = [
  {
    title: "the log of a stopped node can be inspected",
    setup: SINGLE_THREAD,
    run: (cluster) =>
      inspectStopped(cluster, async (node) => {
        expect(await node.ctl("wal", "info")).toContain(node.dataDir);
        await node.ctl("wal", "verify");
        await node.ctl("set-aside", "list");
      }),
  },
  {
    title: "the state of a stopped node can be checked and saved",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const file = cluster.newPath();
      const save = ["snapshot", "save", file, "--offline"];
      await expect(cluster.follower.offline(...save)).rejects.toThrow("ELOCKED");
      await expect(cluster.follower.offline("damage", "list")).rejects.toThrow("ELOCKED");
      await inspectStopped(cluster, async (node) => {
        expect(await node.offline("damage", "list")).toContain("no damage");
        await node.offline(...save);
      });
      expect(await restoredContent(cluster, "snapshot", "restore", file)).toEqual(cluster.model);
    },
    needs: {
      capability: "offline",
      refused: (cluster, reason) =>
        inspectStopped(cluster, async (node) => {
          const file = cluster.newPath();
          await expect(node.offline("damage", "list")).rejects.toThrow(reason);
          await expect(node.offline("snapshot", "save", file, "--offline")).rejects.toThrow(reason);
          expect(existsSync(file)).toBe(false);
        }),
    },
  },
  {
    title: "a corrupt state is reported, is not saved, and is rebuilt from a complete log",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const { node } = await stoppedNode(cluster);
      for (const name of node.files().filter((file) => !/^replication|lock/i.test(file))) {
        const file = path.join(node.dataDir, name);
        const bytes = readFileSync(file);
        writeFileSync(file, bytes.fill(0x55, bytes.length >> 2));
      }
      await expect(node.offline("damage", "list")).rejects.toThrow(/exit 2: .*damage repair/s);
      const file = cluster.newPath();
      await expect(node.offline("snapshot", "save", file, "--offline")).rejects.toThrow("exit 1");
      expect(existsSync(file)).toBe(false);
      await node.offline("damage", "repair");
      await node.start();
      expect(await node.read()).toEqual({ kept: "1" });
      expect(await node.setAside()).toHaveLength(1);
    },
    needs: {
      capability: "offline",
      async refused(cluster, reason) {
        const { node } = await stoppedNode(cluster);
        await expect(node.offline("damage", "repair")).rejects.toThrow(reason);
      },
    },
  },
  {
    title: "skip-entry refuses an entry that has not failed",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const { node, index } = await stoppedNode(cluster);
      await expect(node.ctl("skip-entry", index)).rejects.toThrow(`applied entry ${index}`);
    },
    needs: {
      capability: "skipEntry",
      async refused(cluster, reason) {
        const { node, index } = await stoppedNode(cluster);
        await expect(node.ctl("skip-entry", index, "--force")).rejects.toThrow(reason);
      },
    },
  },
];
