import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import path from "node:path";
import { buildSync } from "esbuild";
import { NodeArchive } from "../../../../pkg/backup/archive/node-archive.js";
import { Archiver, BackupError, type Catalog, Repository } from "../../../../pkg/backup/index.js";
import { ClaimFile } from "../../../../pkg/backup/ownership/claim-file.js";
import type { HandoverDeps } from "../../../../pkg/backup/ownership/handover.js";
import { grantOf, requestHandover } from "../../../../pkg/backup/ownership/request-handover.js";
import { ROOT } from "../../../harness/nornicd.js";

const CLASSES = { NodeArchive, Archiver, Repository, ClaimFile, BackupError };

/** The backup code of one release. */
export type Version = typeof CLASSES & {
  /** What an empty node does before its restore. */
  takeOver(deps: HandoverDeps): Promise<{ catalog: Catalog; save(file: ClaimFile): Promise<void> }>;
};

export const CURRENT: Version = {
  ...CLASSES,
  async takeOver(deps) {
    const granted = await requestHandover(deps).catch(() => undefined);
    const { catalog, claim } = granted ?? grantOf(await deps.repository.catalog(), undefined);
    return { catalog, save: (file) => file.write(claim, deps.random) };
  },
};

const RELEASED_ENTRY = `
export { Archiver, BackupError, Repository } from "./index.js";
export { NodeArchive } from "./archive/node-archive.js";
export { TakeoverFile as ClaimFile } from "./handover/takeover.js";
import { newestTimelineId } from "./catalog.js";
import { requestHandover } from "./handover/request.js";
import { newTakeover } from "./handover/takeover.js";
export async function takeOver(deps) {
  const final = await requestHandover(deps, await deps.repository.catalog()).catch(() => {});
  const catalog = final ?? (await deps.repository.catalog());
  const claim = newTakeover(newestTimelineId(catalog), catalog.histories[0]?.end.index ?? 0, deps.random);
  return { catalog, save: (file) => file.write({ ...claim, awaitsOwner: !final }) };
}`;

/** Compiles the backup code of 689cf09 from the git history. Its package does not export it. */
export function loadReleased(): Version {
  const folder = mkdtempSync(path.join(tmpdir(), "released-backup-"));
  try {
    const packages = ["backup", "base", "replication", "runtime"].map((name) => `pkg/${name}`);
    const archive = ["-C", ROOT, "archive", "689cf09", ...packages];
    const input = execFileSync("git", archive, { maxBuffer: 2 ** 26 });
    execFileSync("tar", ["-x", "-C", folder], { input });
    const outfile = path.join(folder, "backup.cjs");
    const stdin = { contents: RELEASED_ENTRY, resolveDir: path.join(folder, "pkg/backup") };
    buildSync({ stdin, outfile, bundle: true, platform: "node" });
    return createRequire(outfile)(outfile);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
