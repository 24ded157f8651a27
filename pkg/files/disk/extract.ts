import { mkdirSync } from "node:fs";
import path from "node:path";
import type { Connection } from "../../sqlite/file/connection.ts";
import { LoggedFiles } from "../../sqlite/file/file-tables.ts";
import { nameOf } from "../../sqlite/format/files.ts";
import { rootIn } from "./set-aside.ts";
import { visibleFiles } from "./visible-files.ts";
import { createParents, writeContent } from "./write-disk.ts";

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
  for (const [at, content] of visibleFiles(files)) {
    const root = rootIn(directory, at.root);
    onProgress?.(`writing file ${Math.min(written + 1, count)} of ${count}: ${nameOf(at)}`);
    createParents(root, at.path);
    const chunkOf = async (number: number): Promise<Buffer> => files.readChunk(content, number);
    await writeContent(path.join(root, at.path), content, chunkOf, { isSynced: true });
    if (content.kind !== "directory") written += 1;
  }
  return written;
}
