import { chownSync, lstatSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { requires } from "../../test/harness/prerequisites.ts";
import { chownToDirectoryOwner } from "./owner.ts";

const NOBODY = 65_534;

it("changes files created by root to the owner of the data directory", requires("root"), () => {
  const dataDir = mkdtempSync(join(tmpdir(), "owner-"));
  const replicationDir = join(dataDir, "replication");
  mkdirSync(replicationDir);
  const files = [join(dataDir, "graph.db"), join(replicationDir, "node.json")];
  for (const file of files) writeFileSync(file, "");
  chownSync(dataDir, NOBODY, NOBODY);
  chownToDirectoryOwner({ dataDir, replicationDir });
  for (const path of [replicationDir, ...files]) {
    expect(lstatSync(path)).toMatchObject({ uid: NOBODY, gid: NOBODY });
  }
  rmSync(dataDir, { recursive: true });
});
