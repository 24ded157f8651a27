import { randomBytes } from "node:crypto";
import { appendFileSync, readdirSync, rmSync, statSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import Database from "better-sqlite3";
import { describe, expect, it, onTestFailed, onTestFinished } from "vitest";
import type { Graph, Mode } from "../../../pkg/api/index.ts";
import type { SqliteDatabase } from "../../../pkg/api/sqlite.ts";
import { REGION_STREAM_LIMITS } from "../../../pkg/replication/multi-region/limits.ts";
import { freeBytes } from "../../../pkg/runtime/node/index.ts";
import type { Driver } from "../../guarantees/drivers/driver.ts";
import { graph } from "../../guarantees/drivers/graph.ts";
import { sqlite } from "../../guarantees/drivers/sqlite.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import type { TestNode } from "../../guarantees/harness/node.ts";
import { restoredNode } from "../../guarantees/harness/steps.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { requires } from "../../harness/prerequisites.ts";
import { AT_FULL_SCALE, repeated, scaled } from "../../support/lane-sampling.ts";

const MIB = 2 ** 20;
const VOLUME_MIB = 160;
const RESERVE = 16 * MIB;
/** The share of the database file. The log and the -wal file add to it. */
const STORE_SHARE = 0.7;
const WRITERS = 4;
const NAMES_SPACE = /needs \d+ MiB of free disk space, and \d+ MiB are free/;
const SLOW = { timeout: 120_000 };

const OPTIONS = { ...requires("namespaces"), timeout: 600_000 };

const largeValue = (): string => randomBytes(3 * 2 ** 17).toString("base64");
const volumeOf = (node: TestNode): string => path.dirname(node.dataDir);
const storeBytes = ({ dataDir, driver }: TestNode, suffix = ""): number =>
  statSync(path.join(dataDir, `${driver.kind.storeFile}${suffix}`)).size;

async function open(driver: Driver, mode: Mode, volumeMib: number): Promise<Cluster> {
  const settings = {
    NORNICDB_CLUSTER_THREADS: "worker",
    ...(mode === "multi_region" && { NORNICDB_CLUSTER_TOMBSTONE_RETENTION: "1s" }),
  };
  const cluster = new Cluster(driver, mode, { settings, isUnstarted: true });
  await cluster.bootstrap();
  for (const { env } of cluster.members) {
    const volume = memoryVolume(volumeMib);
    onTestFinished(volume.destroy);
    const dataDir = path.join(volume.directory, "data");
    Object.assign(env, {
      NORNICDB_DATA_DIR: dataDir,
      NORNICDB_CLUSTER_DATA_DIR: path.join(dataDir, "replication"),
    });
  }
  onTestFailed(() => void process.stderr.write(`${cluster.logs()}\n`));
  onTestFinished(() => cluster.destroy());
  await cluster.start();
  return cluster;
}

async function fill(cluster: Cluster): Promise<void> {
  const leastFree = (): number =>
    Math.min(...cluster.members.map((one) => freeBytes(volumeOf(one))));
  while (storeBytes(cluster.leader) < STORE_SHARE * VOLUME_MIB * MIB) {
    // The log is compacted once a second, and this loop would fill the volume sooner.
    await expect.poll(leastFree).toBeGreaterThan(RESERVE + 9 * MIB);
    await cluster.put(cluster.leader, undefined, largeValue());
  }
}

/** Runs a task while clients write as fast as they can. Any failed write fails the test. */
async function underWrites(cluster: Cluster, task: () => Promise<unknown>): Promise<void> {
  const { leader } = cluster;
  let isDone = false;
  const write = async (_: unknown, client: number): Promise<void> => {
    while (!isDone) await cluster.put(leader, `client-${client}`);
  };
  const end = (): void => {
    isDone = true;
  };
  await Promise.all([task().finally(end), ...Array.from({ length: WRITERS }, write)]).finally(end);
}

/** Reads key by key, because the data exceeds one page of results. */
async function expectContent({ handle, driver }: TestNode, model: Cluster["model"]): Promise<void> {
  await handle.replicator.read("QUORUM");
  for (const [key, value] of Object.entries(model)) {
    const stored =
      driver === graph
        ? (await (handle as Graph).get(key))?.properties
        : (
            await (handle as SqliteDatabase).query("SELECT value FROM items WHERE key = ?", [key])
          )[0];
    expect(stored?.value === value, key).toBe(true);
  }
}

async function expectRestored(cluster: Cluster, model: Cluster["model"], ...command: string[]) {
  const node = await restoredNode(cluster, ...command);
  await expectContent(node, model);
  await node.stop();
  rmSync(node.dataDir, { recursive: true });
}

async function replaceDisk(cluster: Cluster, node: TestNode): Promise<void> {
  await node.stop();
  rmSync(node.dataDir, { recursive: true });
  await underWrites(cluster, async () => {
    await node.start();
    await expect.poll(() => node.logged("snapshot_discarded").join(), SLOW).toContain("installed");
    await cluster.start();
  });
  await expectContent(node, cluster.model);
}

/** @returns the URL to restore from, which includes the name of a region */
async function backUp(cluster: Cluster): Promise<string> {
  const url = pathToFileURL(cluster.newPath()).href;
  await cluster.stop();
  for (const { env } of cluster.members) Object.assign(env, { NORNICDB_BACKUP_URL: url });
  await cluster.start();
  const status = async () => (await cluster.leader.handle.health()).backup;
  await underWrites(cluster, async () => {
    await expect.poll(status, SLOW).toMatchObject({ state: "archiving" });
  });
  const { index } = (await cluster.put(cluster.leader)).receipt;
  await expect
    .poll(async () => (await status())?.archivedIndex, SLOW)
    .toBeGreaterThanOrEqual(index);
  expect(cluster.leader.logged("backup_failed")).toEqual([]);
  return (await status())?.url as string;
}

async function expectLocalRefusals(node: TestNode): Promise<void> {
  const beside = path.join(volumeOf(node), "saved");
  await expect(node.admin("snapshot", "save", beside)).rejects.toThrow(NAMES_SPACE);
  await expect(node.saveSnapshot(beside)).rejects.toThrow(NAMES_SPACE);
  await expect(node.admin("reclaim")).rejects.toThrow(NAMES_SPACE);
  expect(readdirSync(volumeOf(node)).join()).not.toContain("saved");
}

async function expectRefusals(cluster: Cluster, snapshot: string, url: string): Promise<void> {
  const { leader, follower } = cluster;
  await expectLocalRefusals(leader);
  await expect(leader.admin("reseed", follower.id)).rejects.toThrow(NAMES_SPACE);
  await follower.stop();
  const files = follower.files();
  await expect(follower.ctl("snapshot", "restore", "--force", snapshot)).rejects.toThrow(
    NAMES_SPACE,
  );
  await expect(follower.ctl("restore", "--force", "--from", url)).rejects.toThrow(NAMES_SPACE);
  await expect(follower.ctl("rejoin", "--yes")).rejects.toThrow(NAMES_SPACE);
  expect(follower.files()).toEqual(files);
  await follower.ctl("snapshot", "save", "--offline", snapshot);
  await cluster.start();
}

async function deleteData(cluster: Cluster): Promise<void> {
  for (const key of Object.keys(cluster.model).slice(2)) {
    await cluster.driver.remove(cluster.leader.handle, key);
    delete cluster.model[key];
  }
  await cluster.converge();
}

/** A region's tombstones keep the deleted values until they are collected. */
function regionMetadataBytes({ dataDir }: TestNode): number {
  const store = new Database(path.join(dataDir, "graph.db"), { readonly: true });
  const sql = "SELECT sum(pgsize) FROM dbstat WHERE name = 'region_things'";
  try {
    return store.prepare(sql).pluck().get() as number;
  } finally {
    store.close();
  }
}

async function reclaimAll(cluster: Cluster): Promise<void> {
  if (cluster.mode === "multi_region")
    for (const node of cluster.members)
      await expect.poll(() => regionMetadataBytes(node)).toBeLessThan(4 * MIB);
  await underWrites(cluster, async () => {
    for (const node of cluster.members) await node.admin("reclaim");
  });
  for (const node of cluster.members)
    await expect.poll(() => storeBytes(node)).toBeLessThan(0.2 * VOLUME_MIB * MIB);
  await cluster.converge();
}

describe.each([sqlite, graph] as Driver[])("$name on disks that are 70 % full", (driver) => {
  it(
    "SX-18 a node saves a snapshot that its own disk could not hold, and reclaims space",
    OPTIONS,
    async () => {
      const cluster = await open(driver, "standalone", 64);
      const node = cluster.leader;
      for (let count = 0; count < 8; count += 1) await cluster.put(node, undefined, largeValue());
      await node.admin("reclaim");
      const ballast = path.join(volumeOf(node), "ballast");
      const fillUp = () =>
        appendFileSync(ballast, new Uint8Array(Math.max(0, freeBytes(volumeOf(node)) - 3 * MIB)));
      fillUp();
      // If the first scrub has kept the -wal file from being truncated, its space is freed only now.
      await expect.poll(() => storeBytes(node, "-wal")).toBeLessThan(MIB);
      fillUp();
      const snapshot = cluster.newPath();
      await node.admin("snapshot", "save", snapshot);
      await expectRestored(cluster, cluster.model, "snapshot", "restore", snapshot);
      await expectLocalRefusals(node);
      rmSync(ballast);
      await deleteData(cluster);
      const bytes = storeBytes(node);
      await node.replicator.reclaimSpace();
      await expect.poll(() => storeBytes(node)).toBeLessThan(bytes - 2 * MIB);
      await cluster.converge();
    },
  );

  const modes: Mode[] = ["raft", "ha_standby"];
  if (driver === graph) modes.push("multi_region");

  it.for(modes)(
    "DR-30 SX-20 %s: maintenance succeeds under writes, or names the space that it needs",
    {
      ...OPTIONS,
      ...AT_FULL_SCALE,
    },
    async (mode) => {
      const cluster = await open(driver, mode, VOLUME_MIB);
      await fill(cluster);
      const filled = { ...cluster.model };
      const snapshot = cluster.newPath();
      await underWrites(cluster, () => cluster.leader.admin("snapshot", "save", snapshot));
      await expectRestored(cluster, filled, "snapshot", "restore", snapshot);
      await replaceDisk(cluster, cluster.follower);
      const url = await backUp(cluster);
      await expectRestored(cluster, cluster.model, "restore", "--from", url);
      await expectRefusals(cluster, snapshot, url);
      await deleteData(cluster);
      await reclaimAll(cluster);
    },
  );
});

it("ST-120 updates of 1 MB of data do not fill the volume", OPTIONS, async () => {
  const volumeMib = scaled(48, 120);
  const cluster = await open(graph as Driver, "standalone", volumeMib);
  const database = cluster.leader.handle as Graph;
  for (let node = 0; node < 20; node += 1)
    await database.query("CREATE (:D {v: 0, text: $text})", {
      text: randomBytes(37_500).toString("base64"),
    });
  const update = "MATCH (n:D) SET n.v = n.v + 1 RETURN max(n.v) AS v";
  const first = await database.query(update, {}, { requestId: "first" });
  for (let count = 0; count < 1.5 * volumeMib; count += 1) await database.query(update);
  expect(storeBytes(cluster.leader)).toBeLessThan((volumeMib * MIB) / 4);
  expect((await database.query(update, {}, { requestId: "first" })).records).toEqual(first.records);
  expect(Number((await database.query(update)).records[0]?.v)).toBe(1.5 * volumeMib + 2);
});

const PAIR = { driver: sqlite, mode: "ha_standby" as Mode };
const REGION = { driver: graph, mode: "multi_region" as Mode };

it.for(repeated([PAIR], [PAIR, REGION]))(
  "DR-30 a stopped member does not fill its leader's volume, and catches up: $mode",
  OPTIONS,
  async ({ driver, mode }) => {
    const volumeMib = scaled(56, 100);
    const cluster = await open(driver as Driver, mode, volumeMib);
    const { leader, follower } = cluster;
    await follower.stop();
    const roles = async () => (await leader.replicator.health()).peers.map(({ role }) => role);
    await expect.poll(roles, SLOW).not.toContain("sync_standby");
    for (let count = 0; count < 1.5 * volumeMib; count += 1) {
      await cluster.put(leader, "overwritten", largeValue());
      // A region stores its changes until the other has reported them, for about two intervals.
      // This volume is too small for all that the loop could write in that time.
      if (mode === "multi_region" && count % 8 === 7) await sleep(REGION_STREAM_LIMITS.reportMs);
    }
    await follower.start();
    await cluster.converge();
  },
);
