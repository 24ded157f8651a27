/** Looks at the application's files. No function follows a symbolic link, opens SQLite or takes a lock. */

import { closeSync, constants, lstatSync, openSync, readSync, type Stats } from "node:fs";
import { codeOf } from "../../runtime/node/system-error.ts";

export const SIDE_FILES = ["-wal", "-shm", "-journal"] as const;

/** Lets other work run during a long read. It throws if the read is no longer wanted. */
export type Pause = () => Promise<void>;

/** The file was written, replaced or removed while it was being read. */
export class ChangedMeanwhile extends Error {}

/** @returns undefined also for a socket, a pipe or a device */
export function statOf(file: string): Stats | undefined {
  try {
    const stats = lstatSync(file, { throwIfNoEntry: false });
    return stats?.isFile() || stats?.isDirectory() || stats?.isSymbolicLink() ? stats : undefined;
  } catch (error) {
    const isSideName = SIDE_FILES.some((suffix) => file.endsWith(suffix));
    if (codeOf(error) === "ENOTDIR" || (codeOf(error) === "ENAMETOOLONG" && isSideName))
      return undefined;
    throw error;
  }
}

/** @throws ChangedMeanwhile if the file has gone */
export function openToRead(file: string): number {
  try {
    return openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    const isGone = ["ENOENT", "ENOTDIR", "ELOOP"].includes(codeOf(error) ?? "");
    throw isGone ? new ChangedMeanwhile() : error;
  }
}

/** @returns fewer bytes at the end of the file */
export function readAt(descriptor: number, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, readSync(descriptor, bytes, 0, length, position));
}

/** @returns nothing if it cannot be read, which the read of its content then reports */
export function headOf(file: string, length: number): Buffer {
  let descriptor: number | undefined;
  try {
    descriptor = openToRead(file);
    return readAt(descriptor, 0, length);
  } catch {
    return Buffer.alloc(0);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Whether it has the size of a SQLite database. An encrypted one has no header. */
export function isPaged(stats: Stats | undefined): stats is Stats {
  return stats?.isFile() === true && stats.size > 0 && stats.size % 512 === 0;
}

/** Changes with the file, and with its WAL file. */
export interface Stamp {
  /** Only for comparisons. */
  readonly text: string;
  /** Undefined for a directory, or a missing path. */
  readonly inode?: number;
  /** Within the resolution of this time, a further change could leave the text as it is. */
  readonly changedMs: number;
}

export const NO_STAMP: Stamp = { text: "none", changedMs: 0 };

export function stampOf(file: string, stats: Stats | undefined): Stamp {
  if (stats === undefined) return NO_STAMP;
  if (stats.isDirectory()) return { text: `directory ${stats.mode}`, changedMs: 0 };
  const wal = isPaged(stats) ? statOf(`${file}-wal`) : undefined;
  const all = wal?.size ? [stats, wal] : [stats];
  // SQLite's open of a WAL file as root changes its ctime.
  const parts = all.map(({ size, ino, mtimeMs }) => `${size} ${ino} ${mtimeMs}`);
  const changedMs = Math.max(...all.map(({ mtimeMs }) => mtimeMs));
  return { text: [parts.join(), stats.ctimeMs].join(" "), inode: stats.ino, changedMs };
}
