import { expect, it } from "vitest";
import {
  backupOf,
  branch,
  FOREIGN,
  identityOf,
  ORIGINAL,
} from "../../../test/support/backup/staged-backup.ts";
import { compareHistories } from "../../replication/history/index.ts";
import { HANDOVER_RULES } from "./core/rules.ts";
import { readmissionOf } from "./handover-records.ts";
import { BACKUP_RULES } from "./rules.ts";

const ROLLED_BACK = branch(ORIGINAL, 5, "election");

it.each([
  [true, "a failover at the fork", branch(ORIGINAL, 5, "failover")],
  [true, "a promotion by an earlier release", branch(ORIGINAL, 5, "unknown")],
  [true, "a forced promotion after a rollback", branch(ROLLED_BACK, 8, "forced")],
  [false, "a failover after a rollback", branch(ROLLED_BACK, 8, "failover")],
  [false, "a failover without a higher term", branch(ORIGINAL, 5, "failover", { term: 1 })],
  [false, "a restore after a failover", branch(branch(ORIGINAL, 5, "failover"), 8, "restore")],
  [false, "a forced promotion in another database", branch(FOREIGN, 5, "forced")],
])("BK-8 the loss of archived entries is accepted: %s for %s", (expected, _, own) => {
  expect(BACKUP_RULES.isFailover(own, ORIGINAL, compareHistories(own, ORIGINAL))).toBe(expected);
});

it.each([
  [false, "a predecessor", ORIGINAL, "other-disk"],
  [true, "another disk", branch(ORIGINAL, 10, "start"), "other-disk"],
  [false, "the node's own disk", branch(ORIGINAL, 10, "restore"), "own-disk"],
  [true, "a later restore", branch(ORIGINAL, 10, "restore"), undefined],
  [false, "an earlier restore", branch(ORIGINAL, 10, "restore", { term: 1 }), undefined],
  [false, "a restart", branch(ORIGINAL, 10, "start"), undefined],
])("BK-21 a timeline is another instance's: %s for %s", async (expected, _, log, disk) => {
  const catalog = await (await backupOf(identityOf(log, {}, disk))).repository.catalog();
  expect(HANDOVER_RULES.hasSuccessor(readmissionOf(catalog, ORIGINAL, "own-disk")!)).toBe(expected);
});

it("BK-2 a history is contained in itself and in its descendants", () => {
  const wholes = [ORIGINAL, { ...ORIGINAL, last: 11 }, ROLLED_BACK];
  expect(wholes.map((whole) => BACKUP_RULES.isContained(ORIGINAL, whole))).toEqual([
    true,
    true,
    false,
  ]);
});
