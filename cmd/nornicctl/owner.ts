import { existsSync, lchownSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { DataDirectories } from "../../pkg/data-dir/layout.ts";

/**
 * Changes root-owned files in the node's directories to the directories' owner. The node runs as
 * that user and could not open files created by a command run as root.
 */
export function chownToDirectoryOwner({ dataDir, replicationDir }: DataDirectories): void {
  if (process.getuid?.() !== 0) return;
  for (const directory of [dataDir, replicationDir]) {
    if (!existsSync(directory)) continue;
    const { uid, gid } = lstatSync(directory);
    if (uid === 0) continue;
    for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
      const path = join(directory, name);
      if (lstatSync(path).uid === 0) lchownSync(path, uid, gid);
    }
  }
}
