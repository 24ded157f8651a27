import { describe, expect, it } from "vitest";
import { unavailable } from "../../../test/support/backup/memory-bucket.ts";
import {
  backupOf,
  branch,
  FOREIGN,
  identityOf,
  ORIGINAL,
  UNIDENTIFIED,
  withOrigin,
} from "../../../test/support/backup/staged-backup.ts";
import type { History } from "../../replication/history/index.ts";
import type { Identity } from "../identity.ts";
import { isRestoredFrom, relationTo } from "./relation.ts";

const LATER_TERM = branch(UNIDENTIFIED, 10, "election");
/** The logs of two members that drew different origins during an upgrade. */
const UPGRADED = withOrigin(UNIDENTIFIED, "upgraded", 5);
const UPGRADED_OTHER = withOrigin(UNIDENTIFIED, "other", 5);

/** A log that knows nothing about its first 20 entries. */
const compacted = (term: number): History => ({
  origin: null,
  timelines: [{ id: null, first: 21, term, writer: null, cause: "unknown" }],
  last: 25,
});

async function stage(writer: Identity | History) {
  const backup = await backupOf(writer);
  return { backup, archived: (await backup.repository.catalog()).histories[0]! };
}

describe("BK-8 a node's relation to the backup", () => {
  type Node = { command?: string; clusterId?: string; nodeId?: string };

  it.each<[string, string, Identity | History, History, Node]>([
    [
      "equal",
      "a shared timeline in a renamed cluster",
      identityOf(ORIGINAL),
      ORIGINAL,
      { clusterId: "new" },
    ],
    ["equal", "the same terms", UNIDENTIFIED, UNIDENTIFIED, {}],
    [
      "foreign",
      "the same terms in another cluster",
      UNIDENTIFIED,
      UNIDENTIFIED,
      { clusterId: "other" },
    ],
    ["foreign", "another last command", UNIDENTIFIED, UNIDENTIFIED, { command: "other" }],
    [
      "equal",
      "the same last command on another node",
      UNIDENTIFIED,
      UNIDENTIFIED,
      { command: "archived", nodeId: "n2" },
    ],
    [
      "forked",
      "another command after the fork",
      UNIDENTIFIED,
      branch(UNIDENTIFIED, 9, "failover"),
      { command: "other" },
    ],
    ["foreign", "another writer in the same term", UNIDENTIFIED, UNIDENTIFIED, { nodeId: "n2" }],
    ["descendant", "another writer in a later term", UNIDENTIFIED, LATER_TERM, { nodeId: "n2" }],
    ["equal", "the same origin", identityOf(UPGRADED), UPGRADED, {}],
    ["foreign", "an origin that the backup should know", UNIDENTIFIED, ORIGINAL, {}],
    [
      "descendant",
      "an origin after the backup's end",
      UNIDENTIFIED,
      withOrigin(LATER_TERM, "new", 11),
      {},
    ],
    ["equal", "the same terms without the backup's origin", identityOf(UPGRADED), UNIDENTIFIED, {}],
    [
      "foreign",
      "neither the backup's origin nor its entries",
      identityOf(ORIGINAL),
      compacted(2),
      {},
    ],
    ["descendant", "later entries in a higher term", UNIDENTIFIED, compacted(2), {}],
    ["foreign", "later entries in a lower term", LATER_TERM, compacted(1), {}],
    ["ancestor", "earlier entries in a lower term", LATER_TERM, UNIDENTIFIED, {}],
  ])("is %s for %s", async (kind, _, writer, own, { command, ...names }) => {
    const { backup, archived } = await stage(writer);
    const deps = backup.deps(own, command);
    const origin = { ...deps.origin, ...names };
    expect(await relationTo(archived, own, { ...deps, origin })).toMatchObject({ kind });
  });

  it("is decided by the last segment that has a command", async () => {
    const { backup, archived } = await stage(UNIDENTIFIED);
    const empty = { ...archived.segments[0]!, name: "empty", commands: 0 };
    const segments = [...archived.segments, empty];
    const deps = backup.deps(UNIDENTIFIED, "other");
    expect((await relationTo({ ...archived, segments }, UNIDENTIFIED, deps)).kind).toBe("foreign");
  });

  it("needs no request for another origin", async () => {
    const { backup, archived } = await stage(identityOf(ORIGINAL));
    backup.intercept = () => Promise.reject(unavailable());
    expect((await relationTo(archived, FOREIGN, backup.deps())).kind).toBe("foreign");
  });

  it("is decided by the terms if no snapshot names the writer", async () => {
    const { backup, archived } = await stage(UNIDENTIFIED);
    const bare = { ...archived, snapshots: [] };
    const restored = { id: "r", clusterId: "cluster", history: UNIDENTIFIED };
    expect((await relationTo(bare, UNIDENTIFIED, backup.deps())).kind).toBe("equal");
    expect(await isRestoredFrom(bare, restored, backup.deps())).toBe(true);
  });
});

describe("BK-9 restored data is from the backup's database", () => {
  it.each<[boolean, string, Identity | History, History, { clusterId?: string; model?: string }]>([
    [true, "the same origin", identityOf(UPGRADED), UPGRADED, {}],
    [false, "another origin", identityOf(UPGRADED), UPGRADED_OTHER, {}],
    [
      true,
      "another origin and a shared timeline",
      identityOf(ORIGINAL),
      withOrigin(ORIGINAL, "other"),
      {},
    ],
    [false, "another cluster", identityOf(ORIGINAL), ORIGINAL, { clusterId: "other" }],
    [true, "another region", identityOf(ORIGINAL), FOREIGN, { model: "region" }],
    [true, "the same terms", UNIDENTIFIED, UNIDENTIFIED, {}],
    [false, "other terms", UNIDENTIFIED, branch(UNIDENTIFIED, 5, "unknown"), {}],
    [true, "a state before an upgrade", identityOf(UPGRADED), UNIDENTIFIED, {}],
    [false, "a database that has always had an origin", UNIDENTIFIED, ORIGINAL, {}],
  ])(
    "%s for %s",
    async (expected, _, writer, history, { clusterId = "cluster", model = "graph" }) => {
      const { backup, archived } = await stage(writer);
      const deps = { ...backup.deps(), origin: { ...backup.deps().origin, model } };
      expect(await isRestoredFrom(archived, { id: "r", clusterId, history }, deps)).toBe(expected);
    },
  );
});
