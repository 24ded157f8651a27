import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { compactableIndex } from "../../replication/mode/log-retention.ts";
import { silentLogger } from "../../runtime/index.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { NodeArchive, type NodeArchiveDeps } from "./node-archive.ts";

function open() {
  const time = new VirtualTime();
  const node = { term: 1, isLeader: false, sizeBytes: 100, spareBytes: 1e9 };
  const host = { view: () => node };
  const deps = { host, log: node, logBytesMax: 1_000, clock: time, logger: silentLogger };
  const completionFile = { read: () => undefined, write: () => {} };
  const archive = new NodeArchive({
    ...deps,
    completionFile,
    warnings: [],
    intervalMs: 500,
  } as unknown as NodeArchiveDeps);
  const lead = () => archive.leadershipChanged({ ...node, isLeader: true } as never);
  return {
    time,
    node,
    archive,
    lead,
    compactable: (target: number) =>
      compactableIndex({
        cause: "routine",
        target,
        holds: [archive.logHold(target)],
        lastIndex: target,
        logBytes: node.sizeBytes,
        bytesAfter: () => node.sizeBytes,
        spareBytes: node.spareBytes,
      }),
  };
}

it("BK-4 a leader keeps unarchived entries only while the log is small and the disk has room", () => {
  const { node, archive, lead, compactable } = open();
  lead();
  expect(compactable(500)).toBe(0);
  const progress = {
    isActive: true,
    timeline: "",
    archived: null,
    snapshotAtMs: null,
    error: null,
  };
  archive.report({ ...progress, retainFrom: 41 });
  expect([compactable(500), compactable(30)]).toEqual([40, 30]);
  node.sizeBytes = 1_001;
  expect(compactable(500)).toBe(500);
  Object.assign(node, { sizeBytes: 100, spareBytes: 199 });
  expect(compactable(500)).toBe(500);
});

it("BK-4 a follower compacts with a delay, and stops when it is elected", async () => {
  const { time, lead, compactable } = open();
  expect(compactable(10)).toBe(0);
  await time.advance(BACKUP_LIMITS.followerRetainMs);
  expect(compactable(20)).toBe(10);
  lead();
  await time.advance(BACKUP_LIMITS.followerRetainMs);
  expect(compactable(30)).toBe(10);
});

it("reports an upload that hangs as a failure", async () => {
  const { time, archive, lead } = open();
  lead();
  const archived = { index: 1, term: 1, timeMs: 0 };
  archive.report({
    isActive: true,
    timeline: "",
    archived,
    retainFrom: 1,
    snapshotAtMs: 0,
    error: null,
  });
  await time.advance(BACKUP_LIMITS.stalledMs);
  expect(archive.health().state).toBe("archiving");
  await time.advance(1_000);
  expect(archive.health()).toMatchObject({ state: "failing", ageMs: 301_000 });
});
