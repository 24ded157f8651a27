import { mkdirSync } from "node:fs";
import path from "node:path";
import type { Connection } from "../../sqlite/file/connection.js";
import { LoggedFiles } from "../../sqlite/file/file-tables.js";
import { nameOf, visibleFile } from "../thread/reconciler.js";
import { rootIn } from "./set-aside.js";
import { createParents, writeContent } from "./write-disk.js";

/**
 * Writes the files of a replica to a new directory, with one entry for each listed path.
 * @returns the number of files and links
 */
export async function extractFiles(
  replica: Connection,
  directory: string,
  onProgress?: (text: string) => void,
): Promise<number> {
  const files = new LoggedFiles(replica);
  const { count } = files.totals();
  let written = 0;
  mkdirSync(directory, { mode: 0o700 });
  for (const at of files.changedSince(0).sort((a, b) => (a.path < b.path ? -1 : 1))) {
    const content = visibleFile(files, at)?.content;
    if (content === undefined) continue;
    const root = rootIn(directory, at.root);
    onProgress?.(`writing file ${Math.min(written + 1, count)} of ${count}: ${nameOf(at)}`);
    createParents(root, at.path);
    const chunkOf = async (hash: string): Promise<Buffer | undefined> => files.chunk(hash);
    await writeContent(path.join(root, at.path), content, chunkOf, { isSynced: true });
    if (content.kind !== "directory") written += 1;
  }
  return written;
}
