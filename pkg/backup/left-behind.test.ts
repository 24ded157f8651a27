import { expect, it } from "vitest";
import {
  backupOf,
  branch,
  FOREIGN,
  identityOf,
  ORIGINAL,
  StagedBackup,
} from "../../test/support/backup/staged-backup.ts";
import type { History } from "../replication/history/index.ts";
import { FormerTimeline } from "./archive/former-timeline.ts";
import { expiredObjects } from "./archive/retention.ts";
import { writesLeftBehind } from "./left-behind.ts";

const FIRST = "000001-00000000";
const NOW_MS = new StagedBackup().time.wallMs();
const FAILOVER = branch(ORIGINAL, 5, "failover");
const restore = (log: History, index: number, term = NOW_MS): History =>
  branch(log, index, "restore", { term });

const succeededBy = (...logs: History[]): Promise<StagedBackup> =>
  backupOf(...[ORIGINAL, ...logs].map((log, generation) => identityOf(log, { generation })));

async function rangesIn({ repository }: StagedBackup): Promise<string> {
  const found = writesLeftBehind(await repository.catalog());
  return found.map(({ first, last }) => `${first}..${last}`).join();
}

it.each([
  ["an election", "", [branch(ORIGINAL, 10, "election")]],
  ["a failover", "6..10", [FAILOVER]],
  ["a gap and a failover", "6..20", [{ ...ORIGINAL, last: 20 }, FAILOVER]],
  ["a failover and a later restore", "6..10", [FAILOVER, restore(FAILOVER, 10)]],
  ["the restore of what a failover lost", "", [FAILOVER, restore(ORIGINAL, 10)]],
  ["a rollback", "", [restore(ORIGINAL, 5)]],
  ["a rollback in Raft", "", [restore(branch(ORIGINAL, 5, "unknown"), 6)]],
  ["a recovery that preceded the upload", "6..10", [restore(ORIGINAL, 5, NOW_MS - 1)]],
  ["a replacement with other data", "1..10", [FOREIGN]],
])("BK-28 %s leaves behind: %j", async (_, expected, logs) => {
  expect(await rangesIn(await succeededBy(...logs))).toBe(expected);
});

it("BK-28 a takeover is no rollback, whatever the clocks say", async () => {
  const backup = await succeededBy(restore(ORIGINAL, 5));
  await backup.record(FIRST, "requested");
  expect(await rangesIn(backup)).toBe("6..10");
});

it("BK-28 a dismissal covers no later upload, and expires with its timeline", async () => {
  const backup = await succeededBy(FAILOVER);
  await backup.repository.writePlain(`dismissed-${FIRST}-9`, {});
  expect(await rangesIn(backup)).toBe("6..10");
  await backup.repository.writePlain(`dismissed-${FIRST}-10`, {});
  expect(await rangesIn(backup)).toBe("");
  const catalog = await backup.repository.catalog();
  const policy = { retentionMs: 1, snapshotsMin: 1 };
  expect(expiredObjects(catalog, policy, NOW_MS)).toEqual([]);
  expect(expiredObjects(catalog, policy, NOW_MS + 3_600_000)).toContain(`dismissed-${FIRST}-10`);
});

it.each([
  ["its own timeline", 11, {}],
  ["the current history", 10, { hasSuccessor: false }],
  ["a timeline that no successor requested", 10, { isRequested: false }],
  ["another log of its disk", 6, { log: branch(ORIGINAL, 6, "start") }],
])("BK-21 a refused node completes %s up to entry %i", async (_, expected, changes) => {
  const { hasSuccessor = true, isRequested = true, log = { ...ORIGINAL, last: 11 } } = changes;
  const backup = await backupOf(identityOf(ORIGINAL, {}, "own-disk"));
  if (hasSuccessor) await backup.add(identityOf(restore(ORIGINAL, 5), { generation: 2 }, "other"));
  if (isRequested) await backup.record(FIRST, "requested");
  const deps = { ...backup.deps(log, "late"), claimant: backup.claimant };
  Object.assign(backup.status, { appliedIndex: 11, ledUntilMs: NOW_MS });
  Object.assign(deps.source, { checkpoint: () => ({ index: 11 }) });
  const former = new FormerTimeline(deps as never);
  await former.complete();
  expect(former.uploadedIndex).toBe(expected);
});
