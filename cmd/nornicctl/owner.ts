import { existsSync, lchownSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { DataFolders } from "../../pkg/wiring/index.js";

/**
 * Changes root-owned files in the node's directories to the directories' owner. The node runs as
 * that user and could not open files created by a command run as root.
 */
export function giveToOwner({ dataDir, replicationDir }: DataFolders): void {
  if (process.getuid?.() !== 0) return;
  for (const folder of [dataDir, replicationDir]) {
    if (!existsSync(folder)) continue;
    const { uid, gid } = lstatSync(folder);
    if (uid === 0) continue;
    for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
      const path = join(folder, name);
      if (lstatSync(path).uid === 0) lchownSync(path, uid, gid);
    }
  }
}
