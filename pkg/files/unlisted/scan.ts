/** Finds the writes that the preload cannot see: those of other programs, and of native modules. */

import { existsSync } from "node:fs";
import { lstat, readdir } from "node:fs/promises";
import path from "node:path";
import { FILES } from "../../data-dir/layout.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { FILE_LIMITS } from "../limits.ts";
import { type FileSettings, type PathRules, SIDE_SUFFIX } from "../path-rules.ts";
import { CODE } from "./proposal.ts";
import { isOutput } from "./record.ts";

/** Version control, caches, and the system's directories below a working directory of `/`. */
const SKIPPED = /\/\.(git|cache)$|^\/(run|tmp)$/;

/** Breadth first, so that the limit leaves out only the deepest files. */
export async function scanForChanges(
  { directory: given, database, dataDir }: FileSettings,
  paths: PathRules,
  sinceMs: number,
): Promise<string[]> {
  const starts = [path.dirname(database ?? path.join(given, "any")), given];
  const directories = new Set(starts.map((one) => canonicalPath(one)));
  const ownDir = canonicalPath(dataDir);
  // Members on one machine may keep their data in a shared working directory.
  const isOfOtherNode = (one: string): boolean =>
    one !== ownDir && existsSync(path.join(one, FILES.lock));
  const changed = new Set<string>();
  const examine = async (file: string): Promise<void> => {
    const stats = await lstat(file).catch(() => undefined);
    if (!stats || stats.mtimeMs < sinceMs || stats.ctimeMs < sinceMs || isOutput(stats)) return;
    // A write of a database is named by that database. A read changes only its index.
    const main = file.replace(SIDE_SUFFIX, "");
    if (main === file || !existsSync(main)) changed.add(file);
    else if (!file.endsWith("-shm") && stats.size > 0) changed.add(main);
  };
  let remaining: number = FILE_LIMITS.scannedEntriesMax;
  for (const directory of directories) {
    const entries = await readdir(directory, { withFileTypes: true }).catch(() => []);
    const examined = entries.slice(0, remaining).map((entry) => {
      const file = path.join(directory, entry.name);
      if (paths.isListed(file) || paths.isLeftOut(file) || SKIPPED.test(file)) return undefined;
      if (entry.isDirectory() && !isOfOtherNode(file)) directories.add(file);
      // New code is a deployment.
      return entry.isFile() && !CODE.test(file) ? examine(file) : undefined;
    });
    await Promise.all(examined);
    remaining -= examined.length;
    if (remaining === 0) break;
  }
  return [...changed];
}
