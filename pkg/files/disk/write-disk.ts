/** Gives a path the content that the log has. */

import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import path from "node:path";
import { codeOf, systemError } from "../../runtime/node/system-error.ts";
import { CorruptFiles } from "../../sqlite/file/file-tables.ts";
import { ContentCheck, chunkCount } from "../../sqlite/format/file-digest.ts";
import type { FileContent } from "../../sqlite/format/files.ts";
import { OWN_PREFIX } from "../listed-paths.ts";
import { randomName } from "../random-name.ts";
import { type Pause, statOf } from "./read-disk.ts";
import { sideFilesOf } from "./side-files.ts";

export const TEMPORARY_PREFIX = `${OWN_PREFIX}part-`;
const PATH_BYTES_MAX = process.platform === "linux" ? 4_095 : 1_023;
const WRITES_PER_PAUSE = 64;

/** The chunks of one content, by their number. */
export type ChunkSource = (number: number) => Promise<Buffer>;

function parentsOf(root: string, relative: string): string[] {
  const names = relative === "" ? [] : relative.split("/");
  return names.map((_, count) => path.join(root, ...names.slice(0, count)));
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

interface WriteOptions {
  /** Runs directly before the file is replaced, and may throw to prevent that. */
  beforeReplace?(): void;
  /** Runs if the file is a mount point, which only a write in place can change. */
  beforeOverwrite?(): void;
  /** A listed file needs no sync, because the log restores it after a power failure. */
  readonly isSynced?: boolean;
}

/** Replaces a path at once, so that no reader sees a part of it. */
export async function writeContent(
  file: string,
  content: FileContent,
  chunkOf: ChunkSource,
  { beforeReplace, beforeOverwrite, isSynced = false }: WriteOptions = {},
): Promise<void> {
  if (content.kind === "directory") {
    beforeReplace?.();
    if (!statOf(file)?.isDirectory()) {
      removeContent(file);
      mkdirSync(file);
    }
    return setAttributes(file, content);
  }
  const temporary = temporaryFor(file);
  try {
    if (content.kind === "link") symlinkSync(content.data, temporary);
    else await writeChunks(temporary, content, chunkOf, isSynced);
    beforeReplace?.();
    if (statOf(file)?.isDirectory()) rmdirSync(file);
    removeSideFiles(file);
    try {
      renameSync(temporary, file);
    } catch (error) {
      if (codeOf(error) !== "EBUSY" || content.kind === "link") throw error;
      beforeOverwrite?.();
      copyFileSync(temporary, file);
      setAttributes(file, content);
    }
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** In the nearest directory whose path leaves room for the name. */
function temporaryFor(file: string): string {
  const temporary = path.join(path.dirname(file), TEMPORARY_PREFIX + randomName());
  const fits = Buffer.byteLength(temporary) <= PATH_BYTES_MAX;
  return fits ? temporary : temporaryFor(path.dirname(file));
}

async function writeChunks(
  file: string,
  content: FileContent,
  chunkOf: ChunkSource,
  isSynced: boolean,
): Promise<void> {
  const descriptor = openSync(file, "wx", 0o600);
  const check = new ContentCheck(content);
  try {
    let isSound = true;
    for (let number = 0; isSound && number < chunkCount(content.size); number += 1) {
      const bytes = await chunkOf(number);
      isSound = check.add(number, bytes);
      writeFileSync(descriptor, bytes);
    }
    if (!isSound || !check.isComplete) throw new CorruptFiles("a file differs from its digest");
    if (isSynced) fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
  setAttributes(file, content);
}

/** Writes only what has changed. The caller has recorded that the file is no version meanwhile. */
export async function patchContent(
  file: string,
  content: FileContent,
  writes: Iterable<readonly [offset: number, bytes: Buffer]>,
  pause: Pause,
): Promise<void> {
  removeSideFiles(file);
  const descriptor = openSync(file, constants.O_WRONLY | constants.O_NOFOLLOW);
  try {
    ftruncateSync(descriptor, content.size);
    let count = 0;
    for (const [offset, bytes] of writes) {
      for (let at = 0; at < bytes.length;)
        at += writeSync(descriptor, bytes, at, bytes.length - at, offset + at);
      count += 1;
      if (count % WRITES_PER_PAUSE === 0) await pause();
    }
  } finally {
    closeSync(descriptor);
  }
  setAttributes(file, content);
}

/** The application can use the right content although it is read-only, or another user's. */
export function setAttributes(file: string, { kind, mode, mtimeMs }: FileContent): void {
  if (kind === "link") return;
  try {
    chmodSync(file, mode & 0o777);
    if (kind !== "directory") utimesSync(file, new Date(mtimeMs), new Date(mtimeMs));
  } catch (error) {
    if (codeOf(error) !== "EROFS" && codeOf(error) !== "EPERM") throw error;
  }
}

/** A directory stays while it has files that are not replicated. */
export function removeContent(file: string): void {
  const isDirectory = statOf(file)?.isDirectory();
  try {
    removeSideFiles(file);
    if (isDirectory) rmdirSync(file);
    else rmSync(file, { force: true });
  } catch (error) {
    if (!isDirectory) throw error;
  }
}

/** FS-9: SQLite would apply an old WAL file to the new database. */
function removeSideFiles(database: string): void {
  for (const file of sideFilesOf(database)) rmSync(file, { force: true });
}
