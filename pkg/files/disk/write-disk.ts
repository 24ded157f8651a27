/** Gives a path the content that the log has. No reader ever sees a part of it. */

import {
  chmodSync,
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { systemError } from "../../runtime/node/system-error.js";
import { chunksOf, type FileContent } from "../../sqlite/format/files.js";
import { OWN_PREFIX } from "../listed-paths.js";
import { randomName } from "../random-name.js";
import { ChangedMeanwhile, hashOf, SIDE_FILES, statOf } from "./read-disk.js";

export const TEMPORARY_PREFIX = `${OWN_PREFIX}part-`;

/** @returns undefined if the log no longer has the chunk */
export type ChunkSource = (hash: string) => Promise<Buffer | undefined>;

function parentsOf(root: string, relative: string): string[] {
  const names = relative === "" ? [] : relative.split("/");
  return names.map((_, count) => path.join(root, ...names.slice(0, count)));
}

/** False if the way from the root to the path leads through a link or a file. */
export function isReachable(root: string, relative: string): boolean {
  return parentsOf(root, relative).every((one) => statOf(one)?.isDirectory());
}

/** FS-6: nothing is written through a symbolic link. */
export function createParents(root: string, relative: string): void {
  mkdirSync(path.dirname(root), { recursive: true });
  for (const parent of parentsOf(root, relative)) {
    const stats = statOf(parent);
    if (stats === undefined) mkdirSync(parent);
    else if (!stats.isDirectory()) throw systemError("ENOTDIR", `${parent} is not a directory`);
  }
}

/**
 * @param beforeReplace - runs directly before the file is replaced, and may throw to prevent that
 * @param isSynced - a listed file needs no sync, because the log restores it after a power failure
 */
export async function writeContent(
  file: string,
  content: FileContent,
  chunkOf: ChunkSource,
  { beforeReplace, isSynced }: { beforeReplace?(): void; readonly isSynced?: boolean } = {},
): Promise<void> {
  if (content.kind === "directory") {
    beforeReplace?.();
    if (!statOf(file)?.isDirectory()) {
      rmSync(file, { force: true });
      mkdirSync(file);
    }
    return setAttributes(file, content);
  }
  const temporary = path.join(path.dirname(file), TEMPORARY_PREFIX + randomName());
  try {
    if (content.kind === "link") symlinkSync(content.data, temporary);
    else await writeChunks(temporary, content, chunkOf, isSynced === true);
    beforeReplace?.();
    if (statOf(file)?.isDirectory()) rmdirSync(file);
    // SQLite would apply an old WAL file or journal to the new database.
    if (content.kind === "database") removeSideFiles(file);
    renameSync(temporary, file);
  } finally {
    rmSync(temporary, { force: true });
  }
}

async function writeChunks(
  file: string,
  content: FileContent,
  chunkOf: ChunkSource,
  isSynced: boolean,
): Promise<void> {
  const descriptor = openSync(file, "wx", 0o600);
  try {
    for (const hash of chunksOf(content)) {
      const bytes = await chunkOf(hash);
      if (bytes === undefined) throw new ChangedMeanwhile();
      if (hashOf(bytes) !== hash)
        throw systemError("EBADMSG", "its copy in the replica is corrupt: run nornicctl verify");
      writeFileSync(descriptor, bytes);
    }
    if (isSynced) fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
  setAttributes(file, content);
}

export function setAttributes(file: string, { kind, mode, mtimeMs }: FileContent): void {
  if (kind === "link") return;
  try {
    chmodSync(file, mode & 0o777);
    if (kind !== "directory") utimesSync(file, new Date(mtimeMs), new Date(mtimeMs));
  } catch (error) {
    // The mount point of a volume often belongs to another user.
    if (kind !== "directory") throw error;
  }
}

/** A directory stays while it has files that are not replicated. */
export function removeContent(file: string, kind: FileContent["kind"]): void {
  if (kind === "database") removeSideFiles(file);
  try {
    if (kind === "directory") rmdirSync(file);
    else rmSync(file, { force: true });
  } catch (error) {
    if (kind !== "directory") throw error;
  }
}

function removeSideFiles(database: string): void {
  for (const suffix of SIDE_FILES) rmSync(database + suffix, { force: true });
}
