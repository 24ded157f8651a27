import { describe, expect, it } from "vitest";
import {
  backupOf,
  branch,
  FOREIGN,
  identityOf,
  ORIGINAL,
  StagedBackup,
  UNIDENTIFIED,
} from "../../../test/support/backup/staged-backup.ts";
import type { History } from "../../replication/history/index.ts";
import type { Identity } from "../identity.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { buildManifest, writeManifest } from "../manifest.ts";
import { pointName, replacementName } from "../names.ts";
import { Ownership, type OwnershipDeps } from "./ownership.ts";
import { writeWriter } from "./writer-record.ts";

const { deposedMsMax, idleHeadMs, ownerCheckMs } = BACKUP_LIMITS;
const FIRST = "000001-00000000";
const NOW_MS = new StagedBackup().time.wallMs();
const ELECTED = branch(ORIGINAL, 10, "election");
const COPY = branch(ORIGINAL, 10, "start");
const EMPTY = { ...ORIGINAL, last: 0 };

/** The term of a restore is its time. */
const restore = (log: History, index: number): History =>
  branch(log, index, "restore", { term: NOW_MS });

const nodeOf = (backup: StagedBackup, log: History, changes: Partial<OwnershipDeps> = {}) =>
  new Ownership({ ...backup.deps(log), ...changes }, 1);

/** The reason for which the node is admitted, or the message with which it is refused. */
const admissionOf = (node: Ownership, hasClaim = false): Promise<string> =>
  node.admit(false, hasClaim).then(
    ({ right }) => right,
    ({ message }) => message,
  );

/** Admits a node and opens its timeline. */
async function open(backup: StagedBackup, log = ORIGINAL, changes: Partial<OwnershipDeps> = {}) {
  const node = nodeOf(backup, log, changes);
  const admission = await node.admit(false, false);
  const timeline = await backup.add(admission.identity);
  node.opened(timeline, admission);
  return { backup, node, check: (intervalMs = 0) => node.check(timeline, intervalMs) };
}

async function announce(backup: StagedBackup, writer: Identity): Promise<void> {
  await writeWriter(backup.repository, `${await backup.add(writer)}/1`);
}

/** A running owner, which has yet to notice the timeline of another writer. */
async function ownerBeside(other: Identity, log = ORIGINAL, changes: Partial<OwnershipDeps> = {}) {
  const owner = await open(new StagedBackup(), log, changes);
  await owner.check();
  await announce(owner.backup, other);
  return owner;
}

async function unusedBackupOf(log: History): Promise<StagedBackup> {
  const unused = await backupOf(identityOf(log));
  const [segment = ""] = unused.names(/log-/);
  unused.remove(/log-/);
  await unused.repository.writePlain(segment.replace(/1$/, "0"), {});
  return unused;
}

describe("BK-8 admission", () => {
  it.each([
    ["the same log", ORIGINAL, /^continuation/],
    ["a failover that lost entries", branch(ORIGINAL, 5, "failover"), /^continuation/],
    ["a forced promotion that lost nothing", branch(ORIGINAL, 10, "forced"), /^continuation/],
    ["a restore of an earlier state", restore(ORIGINAL, 5), /^restore/],
    ["a restore of the last state", restore(ORIGINAL, 10), /^restore/],
    ["a forced promotion in an old term", branch(ORIGINAL, 5, "forced", { term: 1 }), /^restore/],
    ["a restore of another database", restore(FOREIGN, 5), /is foreign/],
    ["a fork", branch(ORIGINAL, 5, "start"), /forked from it after 5/],
    ["an older disk", { ...ORIGINAL, last: 5 }, /has only reached 5/],
  ])("of %s", async (_, log, expected) => {
    expect(await admissionOf(nodeOf(await backupOf(identityOf(ORIGINAL)), log))).toMatch(expected);
  });

  it.each([
    ["that keeps the origin", identityOf(ORIGINAL), restore(ORIGINAL, 10), FOREIGN, /^restore/],
    ["with a new origin", identityOf(ORIGINAL), restore(FOREIGN, 5), ORIGINAL, /^restore/],
    ["of foreign data", identityOf(ORIGINAL), restore(FOREIGN, 5), FOREIGN, /is foreign/],
    ["without an origin", UNIDENTIFIED, restore(UNIDENTIFIED, 10), UNIDENTIFIED, /^restore/],
  ])("of a recorded restore %s", async (_, writer, log, history, expected) => {
    const restoredFrom = { id: "r", clusterId: "cluster", history };
    expect(await admissionOf(nodeOf(await backupOf(writer), log, { restoredFrom }))).toMatch(
      expected,
    );
  });

  it("of any database to a backup that is unused or has no snapshot", async () => {
    const unused = await unusedBackupOf({ ...ORIGINAL, last: 1 });
    const incomplete = await backupOf(identityOf(ORIGINAL));
    incomplete.remove(/snapshot/);
    for (const backup of [unused, incomplete])
      expect(await admissionOf(nodeOf(backup, FOREIGN))).toBe("vacancy");
  });

  it.each([
    ["a leader", true, ORIGINAL, 2, /^vacancy/],
    ["a former leader", false, ORIGINAL, 2, /belongs to another history/],
    ["a former leader without a successor", false, ORIGINAL, 1, /^vacancy/],
    ["another database's former leader", false, FOREIGN, 2, /^vacancy/],
  ])("of %s to an unused backup", async (_, isLeader, { origin }, term, expected) => {
    const { timelines } = branch(ORIGINAL, 0, "election", { term });
    const unused = await unusedBackupOf({ origin, timelines, last: 1 });
    unused.status.isLeader = isLeader;
    expect(await admissionOf(nodeOf(unused, ORIGINAL))).toMatch(expected);
  });

  it("of a node to its own timeline, although that has grown since it read its history", async () => {
    const backup = new StagedBackup();
    const node = nodeOf(backup, ORIGINAL);
    const admission = await node.admit(false, false);
    node.opened(await backup.add(identityOf({ ...ORIGINAL, last: 11 })), admission);
    expect(await admissionOf(node)).toBe("continuation");
  });

  it.each([
    ["that names the node", "000000000000000a", {}, false, /^command/],
    ["that names another node", "000000000000000b", {}, false, /is foreign/],
    ["that is closed", "000000000000000a", { isClosed: true }, false, /is foreign/],
    ["that must first end the node's claim", "000000000000000a", {}, true, /is foreign/],
  ])("with a replacement request %s", async (_, id, request, hasClaim, expected) => {
    const backup = await backupOf(identityOf(FOREIGN));
    await backup.repository.writePlain(replacementName(id), request);
    expect(await admissionOf(nodeOf(backup, ORIGINAL), hasClaim)).toMatch(expected);
  });

  it("BK-15 uses a summary only if that is allowed, and no earlier timeline has a later writer", async () => {
    const { backup, node, check } = await open(new StagedBackup());
    await check();
    const { catalog, manifest } = await node.admit(true, false);
    expect(manifest).toBeUndefined();
    await writeManifest(backup.repository, buildManifest(catalog, catalog.timelines[0]!, true));
    expect((await node.admit(true, false)).isSummarized).toBe(true);
    expect(await node.admit(false, false)).toMatchObject({
      isSummarized: false,
      manifest: { cursor: null },
    });
    await writeWriter(backup.repository, "000000-00000000/1");
    expect((await node.admit(true, false)).isSummarized).toBe(false);
  });

  it("BK-22 raises the generation only above the reservations that the node fences", async () => {
    const backup = await backupOf(identityOf(ORIGINAL));
    const { claimant } = backup;
    const generation = async (changes: Partial<OwnershipDeps>) =>
      (await nodeOf(backup, ORIGINAL, changes).admit(false, false)).identity.tenure.generation;
    expect(await generation({ claimant })).toBe(1);
    await backup.add(identityOf(COPY, { generation: 5 }));
    backup.remove(/^000002.*(snapshot|log)/);
    expect([await generation({}), await generation({ claimant })]).toEqual([1, 6]);
  });
});

describe("BK-21 a restarted owner", () => {
  const REPLACED = /another instance has continued it/;
  const restart = (backup: StagedBackup, log: History, hasClaim = false) =>
    admissionOf(nodeOf(backup, log, { claimant: backup.claimant }), hasClaim);

  it("is refused beside a successor without uploaded writes, until that has stopped", async () => {
    const backup = await backupOf(identityOf({ ...COPY, last: 10 }, {}, "other-disk"));
    expect(await restart(backup, ORIGINAL)).toMatch(REPLACED);
    expect(await restart(backup, ORIGINAL, true)).toBe("continuation");
    expect(await restart(backup, restore(ORIGINAL, 5))).toBe("restore");
    await backup.record(FIRST, "released");
    expect(await restart(backup, ORIGINAL)).toBe("continuation");
  });

  it("continues a backup without identities", async () => {
    expect(await restart(await backupOf(UNIDENTIFIED), UNIDENTIFIED)).toBe("continuation");
  });

  it("takes a vacant backup from another instance only if it has data", async () => {
    const backup = await backupOf(identityOf(FOREIGN, {}, "other-disk"));
    backup.remove(/snapshot/);
    expect(await restart(backup, EMPTY)).toMatch(REPLACED);
    expect(await restart(backup, ORIGINAL)).toBe("vacancy");
    await backup.repository.writePlain(replacementName("000000000000000a"), {});
    expect(await restart(backup, EMPTY)).toBe("command");
  });

  it("is offered backup replace, unlike a successor that has acknowledged nothing", async () => {
    const node = nodeOf(new StagedBackup(), ORIGINAL);
    await expect(node.refuseReplaced(FIRST, true)).rejects.toThrow("backup replace");
    await expect(node.refuseReplaced(FIRST, false)).rejects.toThrow("data is outdated");
  });
});

describe("BK-10 a running owner", () => {
  const YIELDED = /another running node has taken it over/;

  it("announces each timeline at once, and then reads one object per interval", async () => {
    const { backup, node, check } = await open(new StagedBackup());
    await check();
    node.opened(FIRST, await node.admit(false, false));
    backup.requests.length = 0;
    expect([await check(ownerCheckMs), await check(ownerCheckMs)]).toEqual(["owner", "owner"]);
    expect(backup.requests.splice(0)).toEqual(["GET writer", "PUT writer"]);
    await backup.time.advance(2 * ownerCheckMs);
    await check(ownerCheckMs);
    expect(backup.requests).toEqual(["GET writer"]);
  });

  it.each([
    ["reclaims the backup from a copy", identityOf(COPY), /^reclaim/, 1],
    ["reclaims it from a restored copy", identityOf(restore(ORIGINAL, 5)), /^reclaim/, 0],
    ["yields to a command", identityOf(COPY, { settled: 1, replacedAtMs: 1 }), YIELDED, 0],
    ["continues after a late upload of its own", identityOf(ORIGINAL), /^continuation/, 0],
  ])("%s", async (_, other, admission, conflicts) => {
    const { backup, node, check } = await ownerBeside(other);
    expect(await check()).toBe("displaced");
    expect(await admissionOf(node)).toMatch(admission);
    expect(backup.names(/^contest/)).toHaveLength(conflicts);
  });

  it("yields to a copy that it finds in its first check", async () => {
    const { backup, node, check } = await open(new StagedBackup());
    await announce(backup, identityOf(COPY));
    await check();
    expect(await admissionOf(node)).toMatch(YIELDED);
  });

  it.each([
    [true, true, YIELDED],
    [true, false, /^reclaim/],
    [false, true, /^reclaim/],
  ])(
    "yields only if it is replaceable (%s) and has missed a request (%s)",
    async (isReplaceable, isRequested, admission) => {
      const claimant = isReplaceable ? new StagedBackup().claimant : undefined;
      const { backup, node, check } = await ownerBeside(identityOf(COPY), ORIGINAL, { claimant });
      if (isRequested) await backup.record(FIRST, "requested");
      await check();
      expect(await admissionOf(node)).toMatch(admission);
    },
  );

  it.each([
    ["treats a later leader as a copy", ELECTED, /^reclaim/, 1],
    ["yields to a promoted primary", branch(ORIGINAL, 5, "failover"), YIELDED, 0],
  ])("that still leads after 15 s %s", async (_, other, admission, conflicts) => {
    const { backup, node, check } = await ownerBeside(identityOf(other));
    expect([await check(), await check(ownerCheckMs)]).toEqual(["deposed", "deposed"]);
    await backup.time.advance(deposedMsMax);
    expect(await check()).toBe("displaced");
    expect(await admissionOf(node)).toMatch(admission);
    expect(backup.names(/^contest/)).toHaveLength(conflicts);
  });

  it("never reclaims the backup after its term has ended", async () => {
    const { backup, check } = await ownerBeside(identityOf(COPY));
    Object.assign(backup.status, { term: 2, isLeader: false });
    await check();
    await backup.time.advance(deposedMsMax);
    expect(await check()).toBe("deposed");
  });

  it("opens another timeline after a late predecessor only while it leads", async () => {
    const { backup, check } = await ownerBeside(identityOf(ORIGINAL), ELECTED);
    expect(await check()).toBe("displaced");
    backup.status.isLeader = false;
    expect(await check()).toBe("deposed");
  });

  it("is displaced if its identity was deleted", async () => {
    const { backup, check } = await ownerBeside(identityOf(ELECTED));
    backup.remove(/^000001.*identity/);
    expect(await check()).toBe("displaced");
  });
});

describe("a writer without an identity, as in an old backup,", () => {
  it("keeps the backup if it outlives a restore", async () => {
    const { backup, node, check } = await open(
      await backupOf(UNIDENTIFIED),
      restore(UNIDENTIFIED, 9),
    );
    node.recheck();
    expect(await check()).toBe("owner");
    await backup.time.advance(2 * ownerCheckMs);
    const head = { index: 10, term: 1, timeMs: backup.time.wallMs() };
    await backup.repository.writePlain(
      pointName({ id: FIRST, start: 9, parent: undefined }, "head", head),
      {},
    );
    node.recheck();
    expect(await check()).toBe("displaced");
  });

  it("does not displace an owner that was not restored", async () => {
    const { backup, node, check } = await open(new StagedBackup());
    await backup.add(ELECTED);
    node.recheck();
    expect(await check()).toBe("owner");
  });
});

describe("BK-11 a refused copy", () => {
  it.each([
    [false, [idleHeadMs]],
    [true, [0, idleHeadMs]],
  ])("renews its conflict record once a minute (append-only: %s)", async (appendOnly, times) => {
    const backup = await backupOf(identityOf(ELECTED));
    const node = nodeOf(backup, COPY, { schedule: { appendOnly, retentionMs: 1 } });
    for (const ms of [0, idleHeadMs, 1]) {
      await backup.time.advance(ms);
      await admissionOf(node);
    }
    expect(backup.names(/^contest/)).toEqual(times.map((ms) => `contest-0-${NOW_MS + ms}`));
  });

  it.each([
    ["of a running node", identityOf(ORIGINAL), branch(ORIGINAL, 5, "start")],
    ["beside a writer without an identity", UNIDENTIFIED, branch(UNIDENTIFIED, 8, "start")],
  ])("%s records no conflict", async (_, writer, log) => {
    const backup = await backupOf(writer);
    expect(await admissionOf(nodeOf(backup, log))).toMatch(/forked/);
    expect(backup.names(/^contest/)).toEqual([]);
  });
});
