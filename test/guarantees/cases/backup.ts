import { cpSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { expect } from "vitest";
import { systemClock } from "../../../pkg/runtime/node/time.ts";
import { otherKinds } from "../drivers/index.ts";
import type { Cluster } from "../harness/cluster.ts";
import { type Guarantee, RAFT_MODES, type Setup, THREADED } from "../harness/guarantee.ts";
import type { TestNode } from "../harness/node.ts";
import { addOperatorFiles, expectRefusal, restoredContent, writeOnce } from "../harness/steps.ts";

const BACKED_UP: Setup = {
  hasBackup: true,
  hasOneRegion: true,
  settings: { NORNICDB_BACKUP_INTERVAL: "100ms" },
};

/** Writes, and waits until the backup has that write. Returns the backup's URL. */
async function writeAndArchive(cluster: Cluster): Promise<string> {
  const { receipt } = await cluster.put(cluster.follower);
  const status = async () => (await cluster.leader.handle.health()).backup;
  await expect
    .poll(async () => (await status())?.archivedIndex)
    .toBeGreaterThanOrEqual(receipt.index);
  return (await status())?.url as string;
}

/** Follows the runbook that rolls a whole deployment back, with this restore command. */
async function rollBack(cluster: Cluster, ...command: readonly (string | number)[]): Promise<void> {
  const [first, ...others] = cluster.members as [TestNode, ...TestNode[]];
  const expectUntouched = addOperatorFiles(first);
  await expect(first.ctl(...command, "--force")).rejects.toThrow("ELOCKED");
  await cluster.stop();
  await expect(first.ctl(...command)).rejects.toThrow("NOT_EMPTY");
  await first.ctl(...command, "--force");
  first.driver.removeUndeclaredFiles?.(first.dataDir);
  if (RAFT_MODES.includes(cluster.mode)) await first.ctl("recover", "--yes");
  for (const node of others) await node.rejoin();
  await cluster.converge();
  await first.ctl("set-aside", "discard", ...(await first.setAside()).map(({ name }) => name));
  expectUntouched();
}

async function loseDisks(nodes: readonly TestNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.stop()));
  for (const { dataDir, driver } of nodes) {
    rmSync(dataDir, { recursive: true });
    driver.removeUndeclaredFiles?.(dataDir);
  }
}

export const bootstrapFromBackup: Guarantee = {
  title: "BK-20 an emptied cluster returns from its backup, and an emptied member from its peers",
  setup: {
    ...BACKED_UP,
    settings: { ...BACKED_UP.settings, NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" },
  },
  modes: ["ha_standby", "raft"],
  async run(cluster) {
    const restores = () =>
      cluster.members.map((node) => node.logged("backup_restoring").length).join("");
    const retry = await writeOnce(cluster, cluster.follower);
    await writeAndArchive(cluster);
    await loseDisks(cluster.members);
    await cluster.converge();
    await retry(cluster.follower);
    await writeAndArchive(cluster);
    await loseDisks(cluster.members.slice(0, 1));
    await cluster.converge();
    await writeAndArchive(cluster);
    expect(restores()).toMatch(/^10+$/);
  },
};

const NEW_DATABASE = /no new database was started.*holds a database/;

export const backup: readonly Guarantee[] = [
  bootstrapFromBackup,
  {
    title: "BK-31 an emptied deployment starts no database beside its backup, and can restore it",
    setup: BACKED_UP,
    async run(cluster) {
      const [founder, ...others] = cluster.members as [TestNode, ...TestNode[]];
      await writeAndArchive(cluster);
      await loseDisks(cluster.members);
      const starts = others.map((node) => node.start());
      for (const _ of ["first start", "restart"])
        await expect(founder.start()).rejects.toThrow(NEW_DATABASE);
      await founder.ctl("restore", "--force");
      if (RAFT_MODES.includes(cluster.mode)) await founder.ctl("recover", "--yes");
      await Promise.all([founder.start(), ...starts]);
      await cluster.converge();
      await writeAndArchive(cluster);
    },
  },
  {
    title: "BK-32 BK-33 a node starts neither without its backup's key nor on an older disk",
    setup: BACKED_UP,
    modes: ["standalone"],
    async run(cluster) {
      const node = cluster.newNode({ NORNICDB_BACKUP_URL: pathToFileURL(cluster.newPath()).href });
      const key = { NORNICDB_BACKUP_ENCRYPTION_KEY: "k".repeat(32) };
      const image = cluster.newPath();
      const write = async (name: string) => {
        await node.start(key);
        await node.put(name, "1");
        const content = await node.read();
        await node.stop();
        return Object.keys(content).sort();
      };
      await write("a");
      cpSync(node.dataDir, image, { recursive: true });
      await expect(node.start()).rejects.toThrow(/is encrypted, and no key is set/);
      await write("b");
      rmSync(node.dataDir, { recursive: true });
      cpSync(image, node.dataDir, { recursive: true });
      node.driver.removeUndeclaredFiles?.(node.dataDir);
      const refusal = await node.start(key).catch((error) => error);
      expect(refusal.message).toContain("is older than its backup");
      await node.ctl(...(/backup replace .*/.exec(refusal.details.hint)?.[0].split(" ") ?? []));
      expect(await write("c")).toContain("c");
      await write("d");
    },
  },
  {
    title: "a snapshot from the library or from nornicctl holds every acknowledged write",
    setup: THREADED,
    async run(cluster) {
      const { leader, follower } = cluster;
      for (const save of [
        (file: string) => follower.saveSnapshot(file),
        (file: string) => leader.admin("snapshot", "save", file),
      ]) {
        const file = cluster.newPath();
        await cluster.put(leader);
        await save(file);
        await leader.ctl("snapshot", "info", file);
        expect(await restoredContent(cluster, "snapshot", "restore", file)).toEqual(cluster.model);
      }
    },
  },
  {
    title: "the backup restores a position and a time before and after a change of leader",
    setup: BACKED_UP,
    async run(cluster) {
      const { leader, follower } = cluster;
      const url = await writeAndArchive(cluster);
      const points = [];
      for (const node of [leader, follower]) {
        if (node !== leader) await leader.replicator.transferLeadership({ target: node.id });
        const { receipt } = await cluster.put(node, "point");
        const time = new Date(systemClock.wallMs()).toISOString();
        points.push({ index: receipt.index, time, content: { ...cluster.model } });
        // The next write needs a later timestamp.
        await sleep(3);
      }
      await writeAndArchive(cluster);
      expect(await leader.ctl("backup", "verify")).toMatch(/valid +yes/);
      const log = await leader.ctl("backup", "log");
      const restore = ["restore", "--from", url];
      for (const { index, time, content } of points) {
        expect(log).toMatch(new RegExp(`^${index} `, "m"));
        expect(await restoredContent(cluster, ...restore, "--position", index)).toEqual(content);
        expect(await restoredContent(cluster, ...restore, "--at", time)).toEqual(content);
      }
    },
  },
  ...(["a snapshot", "the backup"] as const).map(
    (source): Guarantee => ({
      title: `a rollback from ${source} restores the request ids, rejects lost bookmarks and is backed up`,
      setup: BACKED_UP,
      async run(cluster) {
        const file = cluster.newPath();
        await writeAndArchive(cluster);
        const retry = await writeOnce(cluster, cluster.follower);
        const saved = { ...cluster.model };
        await cluster.leader.saveSnapshot(file);
        const options = { requestId: cluster.unique("lost") };
        const lost = await cluster.put(cluster.leader, options.requestId, "1", options);
        await writeAndArchive(cluster);
        cluster.model = saved;
        if (source === "a snapshot") await rollBack(cluster, "snapshot", "restore", file);
        else await rollBack(cluster, "restore", "--before", lost.receipt.index);
        await retry(cluster.follower);
        await cluster.put(cluster.follower, options.requestId, "1", options);
        await expectRefusal(cluster.leader.read({ after: lost.response }), "INVALID");
        const url = await writeAndArchive(cluster);
        expect(await restoredContent(cluster, "restore", "--from", url)).toEqual(cluster.model);
        expect(await cluster.leader.ctl("backup", "list")).not.toContain("backup dismiss");
      },
    }),
  ),
  {
    title: "an empty standalone node restores a backup of its own kind at start, and continues it",
    setup: BACKED_UP,
    async run(cluster) {
      const settings = {
        NORNICDB_BACKUP_URL: pathToFileURL(cluster.newPath()).href,
        NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true",
      };
      const model: Record<string, string> = {};
      for (const key of ["first", "second", "third"]) {
        const node = cluster.newNode(settings);
        if (key === "second") {
          const start = node.start({ NORNICDB_BACKUP_RESTORE_IF_EMPTY: "false" });
          await expect(start).rejects.toThrow(NEW_DATABASE);
        }
        await node.start();
        expect(await node.read()).toEqual(model);
        await node.put(key, "1");
        model[key] = "1";
        await node.stop();
      }
      for (const other of otherKinds(cluster.driver)) {
        const start = cluster.newNode(settings, other).start();
        await expect(start).rejects.toThrow(`not ${other.kind.description}`);
      }
    },
  },
];
