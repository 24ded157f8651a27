/** Starts without the backup's key, and on older disks. */

import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { requestReplacement } from "../../../pkg/backup/index.ts";
import { parseName } from "../../../pkg/backup/names.ts";
import { openRequest } from "../../../pkg/backup/ownership/replacement.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { MODES, type ModeName } from "../../../pkg/simulation/topology.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { MemoryBucket } from "../../support/backup/memory-bucket.ts";
import { type Deployment, LIMIT, SharedBucket } from "./shared-bucket.ts";

const KEY = "k".repeat(32);
const WITH_KEY = { NORNICDB_BACKUP_ENCRYPTION_KEY: KEY };
const NO_KEY = expect.stringContaining("is encrypted, and no key is set");
const ARCHIVING = { state: "archiving", error: null };
/** The offset of the cipher's number in the header of an object. */
const CIPHER_AT = 10;

beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

/** A stopped deployment whose backup has the write a. */
async function open(mode: ModeName, settings = {}) {
  const shared = new SharedBucket(mode, 1);
  onTestFinished(async () => {
    for (const one of shared.deployments) await one.close();
    expect(shared.deployments.flatMap(({ problems }) => problems)).toEqual([]);
  });
  const original = shared.add(settings);
  await original.write("a");
  original.kill();
  return { shared, original };
}

function clearObjects({ bucket }: SharedBucket): string[] {
  return [...bucket.objects]
    .filter(([name, bytes]) => parseName(name) && Buffer.from(bytes).readUInt16BE(CIPHER_AT) === 0)
    .map(([name]) => name);
}

/** Leaves the disks as those of members that have never had the key. */
async function forgetKey(deployment: Deployment): Promise<Deployment> {
  for (const { files } of deployment.machines) {
    files.disk.remove("/replication/backup-encrypted.json");
    await deployment.time.run(files.disk.syncDirectory("/replication"), LIMIT);
  }
  return deployment;
}

describe.each(MODES)("BK-32 an encrypted backup in %s", (mode) => {
  it("refuses every start without the key, also during an outage", async () => {
    const { shared, original } = await open(mode, WITH_KEY);
    const everyNode = original.machines.map(() => NO_KEY);
    const remembering = await shared.add().copy(original);
    remembering.failureRate = 1_000;
    expect(await remembering.refusals()).toEqual(everyNode);
    const unaware = await forgetKey(await shared.add().copy(original));
    expect(await unaware.refusals()).toEqual(everyNode);
  });

  it("gets no upload from a leader that has started without the key during an outage", async () => {
    const { shared, original } = await open(mode, WITH_KEY);
    const unaware = await forgetKey(await shared.add().copy(original));
    await unaware.writeDuringOutage("b");
    expect(await unaware.write("c")).toMatchObject({ state: "failing", error: NO_KEY });
    unaware.kill();
    expect(await (await shared.add(WITH_KEY).copy(unaware)).write()).toMatchObject(ARCHIVING);
    shared.key = KEY;
    expect([clearObjects(shared), await shared.restored()]).toEqual([[], ["a", "b", "c"]]);
  });
});

it("BK-32 encryption ends with a new URL, or if no leader has used the key", async () => {
  const { shared, original } = await open("standalone");
  const keyed = await shared.add(WITH_KEY).copy(original);
  keyed.failureRate = 1_000;
  await keyed.write("b");
  keyed.kill();
  const elsewhere = { NORNICDB_BACKUP_URL: "file:///other" };
  const moved = await shared.add(elsewhere, "standalone", new MemoryBucket()).copy(keyed);
  expect(await moved.write()).toMatchObject(ARCHIVING);
  expect(await (await shared.add().copy(keyed)).write()).toMatchObject(ARCHIVING);
});

it("BK-32 a backup whose snapshots are lost is still encrypted", async () => {
  const { shared, original } = await open("standalone", WITH_KEY);
  const { objects } = shared.bucket;
  for (const name of objects.keys()) if (name.includes("/snapshot-")) objects.delete(name);
  const unaware = await forgetKey(await shared.add().copy(original));
  expect(await unaware.refusals()).toEqual([NO_KEY]);
});

/** The backup has the writes a and b, and the image only a. */
async function openImage(mode: ModeName) {
  const { shared, original } = await open(mode);
  const image = await shared.add().copy(original);
  await original.write("b");
  original.kill();
  return { shared, original, image };
}

it("BK-33 an older disk is refused at every start until a command names it", async () => {
  const { shared, image } = await openImage("standalone");
  const objects = [...shared.bucket.objects.keys()];
  for (const _ of ["start", "restart"])
    expect(await image.refusals()).toEqual([expect.stringContaining("is older than its backup")]);
  expect([...shared.bucket.objects.keys()]).toEqual(objects);
  const { log } = (await shared.repository().catalog()).histories[0]!;
  await openRequest(shared.repository(), log.timelines[0]!.id!);
  expect(await image.write("c")).toMatchObject(ARCHIVING);
  expect(await shared.restored()).toEqual(["a", "c"]);
});

it("BK-33 a store that never responds delays a restart by 5 s", async () => {
  const { shared, original } = await open("standalone");
  original.latencyMs = 3_600_000;
  await original.boot();
  await shared.time.run(original.wait(6_000), LIMIT);
  expect(original.leader()).toBeDefined();
});

it.each(["ha_standby", "raft"] as const)(
  "BK-33 members on older disks acknowledge no write before their leader's first round, in %s",
  async (mode) => {
    const { shared, image } = await openImage(mode);
    await image.boot();
    const elected = image.until("a leader", () => image.leader()?.process?.replicator);
    // Only the listings of the starts succeed.
    await shared.time.run(image.wait(300), LIMIT);
    image.failureRate = 1_000;
    const leader = await shared.time.run(elected, LIMIT);
    await expect(image.apply(leader, "refused")).rejects.toThrow("older than its backup");
  },
);

it.each(["standalone", "ha_standby", "raft"] as const)(
  "BK-33 a leader on older disks refuses writes once the backup responds, in %s",
  async (mode) => {
    const { shared, image } = await openImage(mode);
    const { replaceWith } = await image.writeDuringOutage("c");
    const leader = image.leader()!.process!.replicator!;
    const { problems } = await shared.time.run(leader.health(), LIMIT);
    expect(problems.map(({ code }) => code)).toContain("backup_not_owned");
    await expect(image.apply(leader, "refused")).rejects.toThrow("does not own its backup");
    await shared.time.run(
      requestReplacement(shared.repository(), replaceWith!, shared.time),
      LIMIT,
    );
    expect(await image.write("d")).toMatchObject(ARCHIVING);
    expect(await shared.restored()).toEqual(["a", "c", "d"]);
  },
);
