import { existsSync } from "node:fs";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { scratchDirectory, sqlite } from "../../support/sqlite/cluster.ts";

it("openSqlite refuses listed files in every mode and from every source, before it creates anything", async () => {
  const dataDir = `${scratchDirectory()}/node`;
  const [[raft], [pair]] = [
    await clusterEnvironments("raft"),
    await clusterEnvironments("ha_standby"),
  ];
  const sources = [
    ...[{}, raft, pair].map((env) => ({ env: { ...env, NORNICDB_FILES: "uploads" } })),
    { env: {}, settings: { files: "uploads" } },
  ];
  for (const source of sources)
    await expect(sqlite.openSqlite({ ...source, dataDir })).rejects.toMatchObject({
      code: "INVALID",
      message: expect.stringContaining("NORNICDB_FILES cannot be used"),
    });
  expect(existsSync(dataDir)).toBe(false);
});
