import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { openReplicator } from "../../pkg/api/index.ts";
import { unpackReleased } from "../harness/released-files.ts";

it("a read barrier on a standalone node covers the entry of `upgrade finish`", async () => {
  const folder = mkdtempSync(path.join(tmpdir(), "raised-level-"));
  const dataDir = unpackReleased("12f5ee3", "standalone", folder);
  const node = await openReplicator({
    env: { NORNICDB_DATA_DIR: dataDir, NORNICDB_CLUSTER_THREADS: "single" },
  });
  onTestFinished(async () => {
    await node.close();
    rmSync(folder, { recursive: true });
  });
  const { replicator } = node;
  const before = await replicator.read("LEADER");
  expect(await replicator.finishUpgrade()).toMatchObject({ raised: true });
  const after = await replicator.read("LEADER");
  expect(after.index).toBeGreaterThan(before.index);
  expect(after.index).toBe((await replicator.health()).appliedIndex);
});
