import { describe, expect, it } from "vitest";
import {
  backupOf,
  branch,
  FOREIGN,
  identityOf,
  ORIGINAL,
  UNIDENTIFIED,
} from "../../../test/support/backup/staged-backup.ts";
import type { History } from "../../replication/history/index.ts";
import type { Identity, Tenure } from "../identity.ts";
import { classifyWriter, newRestores, nextTenure, type Right, restoreIds } from "./succession.ts";

const ELECTED = branch(ORIGINAL, 10, "election");

it.each<[string, string, History, History, Partial<Tenure>?]>([
  ["a later leader", "elected", ORIGINAL, ELECTED],
  ["an earlier leader", "predecessor", ELECTED, ORIGINAL],
  ["a leader of the same term", "copy", ORIGINAL, branch(ORIGINAL, 10, "election", { term: 1 })],
  ["a leader that lacks applied entries", "copy", ORIGINAL, branch(ORIGINAL, 5, "election")],
  ["a leader in another generation", "copy", ORIGINAL, ELECTED, { generation: 2 }],
  ["a leader that a command has chosen", "copy", ORIGINAL, ELECTED, { settled: 1 }],
  ["a failover", "promoted", ORIGINAL, branch(ORIGINAL, 10, "failover")],
  ["a failover that lost entries", "promoted", ORIGINAL, branch(ORIGINAL, 5, "failover")],
  ["a forced promotion", "promoted", ORIGINAL, branch(ORIGINAL, 10, "forced")],
  [
    "a forced promotion in a new generation",
    "promoted",
    ORIGINAL,
    branch(ORIGINAL, 5, "forced"),
    { generation: 2 },
  ],
  [
    "a forced promotion in another database",
    "copy",
    ORIGINAL,
    branch(FOREIGN, 5, "forced"),
    { generation: 2 },
  ],
  ["a standalone node", "copy", ORIGINAL, branch(ORIGINAL, 10, "start")],
  ["a restore", "copy", ORIGINAL, branch(ORIGINAL, 10, "restore")],
])("BK-10 classifies %s as %s", (_, kind, own, other, tenure = {}) => {
  expect(classifyWriter(identityOf(own), own.last, identityOf(other, tenure))).toBe(kind);
});

describe("BK-9 restores", () => {
  const log = branch(branch(ORIGINAL, 10, "restore", { id: null }), 15, "forced");

  it("are remembered by their timelines, and the first also by the restore's own id", () => {
    expect(restoreIds(log, undefined)).toEqual(["forced-15"]);
    expect(restoreIds(log, { id: "r", clusterId: "cluster", history: ORIGINAL })).toEqual([
      "r",
      "forced-15",
    ]);
  });

  it("expire if the history was written long after them, unlike forced promotions", async () => {
    const catalog = await (await backupOf(identityOf(ORIGINAL))).repository.catalog();
    expect(newRestores(log, undefined, catalog)).toMatchObject([{ cause: "forced" }]);
  });
});

describe("the next ownership epoch", () => {
  const USED = identityOf(ORIGINAL);
  const EMPTY = identityOf({ ...ORIGINAL, last: 0 });
  const REPLACED = { generation: 2, replacedAtMs: 7 };

  it.each<[Right, string, Identity | History, boolean, Partial<Tenure>]>([
    ["continuation", "after a handover", USED, true, {}],
    ["continuation", "of an empty history", EMPTY, false, {}],
    ["continuation", "of a writer without an identity", UNIDENTIFIED, false, { generation: 2 }],
    ["continuation", "of an empty history after a handover", EMPTY, true, REPLACED],
    ["vacancy", "without a handover", EMPTY, false, { generation: 2 }],
    ["vacancy", "after a handover", EMPTY, true, REPLACED],
    ["reclaim", "from a copy", USED, false, { generation: 2, settled: 2 }],
    [
      "command",
      "over a writer without an identity",
      UNIDENTIFIED,
      false,
      { ...REPLACED, settled: 2 },
    ],
    ["restore", "over a writer with an identity", USED, false, REPLACED],
    [
      "restore",
      "over a writer without an identity",
      UNIDENTIFIED,
      false,
      { ...REPLACED, provisionalAtMs: expect.any(Number) },
    ],
  ])("for a %s %s", async (right, _, writer, hasClaim, changes) => {
    const [current] = (await (await backupOf(writer)).repository.catalog()).histories;
    const latest = USED.tenure;
    const succession = { right, current, latest, own: undefined, restores: [], nowMs: 7, hasClaim };
    expect(nextTenure(succession)).toEqual({ ...latest, ...changes });
  });
});
