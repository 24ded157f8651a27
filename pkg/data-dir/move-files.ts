import { basename, dirname, join, relative } from "node:path";
import { filesUnder } from "../replication/set-aside/inventory.ts";
import { readChunks, replaceFile } from "../runtime/files.ts";
import type { FileSystem } from "../runtime/index.ts";
import { findFiles } from "./node-files.ts";
import type { FilePattern } from "./stored-kinds.ts";

/** Durably moves files one by one, also between volumes. A repeated call completes an interrupted one. */
export async function moveFiles(
  fileSystem: FileSystem,
  patterns: readonly FilePattern[],
  from: string,
  to: string,
): Promise<void> {
  const filesIn = (parent: string): string[] =>
    findFiles(fileSystem, parent, patterns).flatMap((name) =>
      filesUnder(fileSystem, join(parent, name)),
    );
  for (const source of filesIn(from)) {
    if (basename(source).startsWith("LOCK")) continue;
    const target = join(to, relative(from, source));
    await fileSystem.makeDirectory(dirname(target));
    try {
      fileSystem.rename(source, target);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
      await replaceFile(fileSystem, target, readChunks(fileSystem, source));
      fileSystem.remove(source);
    }
  }
  // Derived from the moved files, so that the moves of an interrupted run are synced too.
  const moved = filesIn(to);
  for (const directory of new Set(moved.map((path) => relative(to, dirname(path))))) {
    await fileSystem.syncDirectory(join(to, directory));
    await fileSystem.syncDirectory(join(from, directory));
  }
}

export async function removeFile(fileSystem: FileSystem, path: string): Promise<boolean> {
  if (!fileSystem.exists(path)) return false;
  fileSystem.remove(path);
  await fileSystem.syncDirectory(dirname(path));
  return true;
}
