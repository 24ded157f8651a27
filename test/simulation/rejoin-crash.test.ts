import { dirname } from "node:path";
import { expect, test } from "vitest";
import { loadOrCreateIdentity, readIdentity } from "../../pkg/data-dir/identity.ts";
import { pendingRejoin, rejoinIfPending, requestRejoin } from "../../pkg/data-dir/rejoin.ts";
import { listSetAside } from "../../pkg/replication/set-aside/index.ts";
import { replaceFile } from "../../pkg/runtime/files.ts";
import { type FileSystem, silentLogger } from "../../pkg/runtime/index.ts";
import { SimDisk, seededRandom, VirtualTime } from "../support/index.ts";
import { crashingFileSystem } from "./log-fixture.ts";

const DIRECTORIES = { dataDir: "/data", replicationDir: "/log" };
const MOVED = [
  "/data/graph.db",
  "/data/graph.db-wal",
  "/data/snapshots/000000000001-7.snapshot",
  "/log/wal/1.log",
  "/log/wal/2.log",
  "/log/members.json",
  "/log/history.json",
];

function withTwoVolumes(fileSystem: FileSystem): FileSystem {
  const rename = (from: string, to: string): void => {
    if (from[1] !== to[1]) throw Object.assign(new Error("cross-device link"), { code: "EXDEV" });
    fileSystem.rename(from, to);
  };
  return { ...fileSystem, rename };
}

/** @returns whether the power failed before the rejoin was complete */
async function rejoinWithCrash(seed: number, crashAt: number, volumes: number): Promise<boolean> {
  const clock = new VirtualTime();
  const random = seededRandom(seed * 1_000 + crashAt);
  const disk = new SimDisk({ time: clock, random });
  const wanted = { nodeId: null, clusterId: "c" };
  const before = await loadOrCreateIdentity(wanted, "/log", { fileSystem: disk, random });
  for (const path of [...MOVED, "/data/nornicd.yaml"]) {
    await disk.makeDirectory(dirname(path));
    await replaceFile(disk, path, [Buffer.from(path)]);
  }
  await requestRejoin(DIRECTORIES, disk);
  const start = async (failAt: number): Promise<boolean> => {
    const crashing = crashingFileSystem(disk, failAt);
    const fileSystem = volumes === 1 ? crashing.fileSystem : withTwoVolumes(crashing.fileSystem);
    await rejoinIfPending(DIRECTORIES, { fileSystem, clock, random }, silentLogger).catch((error) =>
      expect(error.code).toBe("EOFF"),
    );
    return crashing.calls() >= failAt;
  };
  const hasCrashed = await start(crashAt);
  const left = MOVED.filter((path) => disk.exists(path)).length;
  if (left > 0 && left < MOVED.length) expect(() => readIdentity(disk, "/log/node.json")).toThrow();
  await start(Number.POSITIVE_INFINITY);
  disk.crash({ keepPercent: 0 });

  const kept = listSetAside(disk, DIRECTORIES).at(-1)!.paths[0]!;
  const files = disk.snapshotFiles();
  for (const path of MOVED) {
    const moved = path.replace("/data", kept).replace(/^\/log/, `${kept}/replication`);
    expect(Buffer.from(files.get(moved) ?? []).toString(), `call ${crashAt}`).toBe(path);
    expect(files.has(path)).toBe(false);
  }
  expect(readIdentity(disk, `${kept}/replication/node.json`)).toEqual(before);
  const after = readIdentity(disk, "/log/node.json");
  expect(after.nodeId).toBe(before.nodeId);
  expect(after.diskId).not.toBe(before.diskId);
  expect(files.has("/log/rejoining") && files.has("/data/nornicd.yaml")).toBe(true);
  expect(pendingRejoin(DIRECTORIES, disk)).toBeUndefined();
  return hasCrashed;
}

test.each([1, 2])(
  "WI-20 a rejoin on %i volumes survives a power failure at every step",
  async (volumes) => {
    for (const seed of [1, 2, 3]) {
      let crashAt = 1;
      while (await rejoinWithCrash(seed, crashAt, volumes)) crashAt += 1;
      expect(crashAt).toBeGreaterThan(30);
    }
  },
);
