import { describe, expect, it } from "vitest";
import {
  backupOf,
  branch,
  FOREIGN,
  identityOf,
  ORIGINAL,
  UNIDENTIFIED,
} from "../../../test/support/backup/staged-backup.ts";
import { compareHistories } from "../../replication/history/index.ts";
import type { SourceStatus } from "../archive/source.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { contestName } from "../names.ts";
import { isContested, isSibling } from "./contest.ts";

const OWNER = branch(ORIGINAL, 10, "start");
const COPY = branch(ORIGINAL, 10, "start", { id: "copy" });
const PROMOTED = branch(ORIGINAL, 10, "failover", { term: 3 });

describe("BK-11 two copies conflict", () => {
  it.each([
    [true, "a recent fork", identityOf(COPY), OWNER, 0, 0],
    [
      false,
      "a copy that stopped long ago",
      identityOf(COPY),
      OWNER,
      3 * BACKUP_LIMITS.idleHeadMs,
      0,
    ],
    [false, "a copy that was replaced", identityOf(COPY), OWNER, 0, 1],
    [false, "a failover", identityOf(COPY), PROMOTED, 0, 0],
    [false, "an ancestor", identityOf(ORIGINAL), OWNER, 0, 0],
    [false, "a writer without an identity", UNIDENTIFIED, OWNER, 0, 0],
  ])("%s for %s", async (expected, _, earlier, current, pauseMs, replacedAtMs) => {
    const backup = await backupOf(earlier);
    await backup.time.advance(pauseMs);
    await backup.add(identityOf(current, { generation: 2, replacedAtMs }));
    expect(isContested(await backup.repository.catalog())).toBe(expected);
  });

  it("if a record says so, once the backup has a history", async () => {
    const backup = await backupOf();
    await backup.repository.writePlain(
      contestName({ replacedAtMs: 0, timeMs: backup.time.wallMs() }),
      {},
    );
    expect(isContested(await backup.repository.catalog())).toBe(false);
    await backup.add(identityOf(OWNER));
    expect(isContested(await backup.repository.catalog())).toBe(true);
  });
});

it.each([
  [true, "a copy that has only started", OWNER, COPY, {}],
  [
    false,
    "a copy that started after the owner's end",
    OWNER,
    COPY,
    { startedAtMs: Number.MAX_SAFE_INTEGER },
  ],
  [
    true,
    "a leader that has committed",
    OWNER,
    branch(ORIGINAL, 10, "election"),
    { appliedIndex: 11 },
  ],
  [false, "a leader that has committed nothing", OWNER, branch(ORIGINAL, 10, "election"), {}],
  [false, "a node that a promotion has replaced", PROMOTED, COPY, {}],
  [false, "another database", OWNER, FOREIGN, {}],
  [false, "an older disk", OWNER, ORIGINAL, {}],
  [false, "a copy of a running node", OWNER, branch(ORIGINAL, 5, "start"), {}],
])(
  "BK-11 a refused node may be the original: %s for %s",
  async (expected, _, log, own, changes) => {
    const backup = await backupOf(identityOf(log));
    const [current] = (await backup.repository.catalog()).histories;
    const status = { ...backup.status, ...changes } as SourceStatus;
    expect(isSibling(current!, own, compareHistories(own, log), status)).toBe(expected);
  },
);
