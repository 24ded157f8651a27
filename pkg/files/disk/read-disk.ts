/** Reads the application's files. No function follows a symbolic link. */

import { createHash } from "node:crypto";
import {
  closeSync,
  constants,
  lstatSync,
  openSync,
  readlinkSync,
  readSync,
  rmSync,
  type Stats,
} from "node:fs";
import { codeOf } from "../../runtime/node/system-error.js";
import { systemClock } from "../../runtime/node/time.js";
import { sqliteCodeOf } from "../../sqlite/errors.js";
import { connect } from "../../sqlite/file/connection.js";
import { FILE_CHUNK_BYTES, type FileContent } from "../../sqlite/format/files.js";
import { FILE_LIMITS } from "../limits.js";

export const SIDE_FILES = ["-wal", "-shm", "-journal"] as const;
const SQLITE_HEADER = "SQLite format 3\0";
const BACKUP_STEP_PAGES = 256;

/** The inodes of the databases that are being copied. To close any descriptor of one releases the copy's lock. */
const locked = new Set<string>();
const inodeOf = ({ dev, ino }: Stats): string => `${dev} ${ino}`;

/** Lets other work run during a long read. It throws if the read is no longer wanted. */
export type Pause = () => Promise<void>;

/** The file was written, replaced or removed while it was being read. */
export class ChangedMeanwhile extends Error {}

export interface Found {
  readonly content: FileContent;
  /** The file that has the content: for a database, a temporary copy. */
  readonly bytesIn: string;
}

/** @returns undefined also for a socket, a pipe or a device */
export function statOf(file: string): Stats | undefined {
  try {
    const stats = lstatSync(file, { throwIfNoEntry: false });
    return stats?.isFile() || stats?.isDirectory() || stats?.isSymbolicLink() ? stats : undefined;
  } catch (error) {
    if (codeOf(error) === "ENOTDIR") return undefined;
    throw error;
  }
}

/** Changes with the file, and with its WAL file if it is a database. */
export interface Stamp {
  readonly text: string;
  /** A further change could leave the text as it is. */
  readonly isRacy: boolean;
}

export function stampOf(file: string, stats: Stats | undefined, isDatabase: boolean): Stamp {
  if (stats === undefined) return { text: "none", isRacy: false };
  if (stats.isDirectory()) return { text: `directory ${stats.mode}`, isRacy: false };
  const wal = isDatabase ? statOf(`${file}-wal`) : undefined;
  const all = wal?.size ? [stats, wal] : [stats];
  const nowMs = systemClock.wallMs();
  // SQLite's open of a WAL file as root changes its ctime.
  const parts = all.map(({ size, ino, mtimeMs }) => `${size} ${ino} ${mtimeMs}`);
  return {
    text: `${parts.join()} ${stats.ctimeMs}`,
    isRacy: all.some(({ mtimeMs }) => Math.abs(nowMs - mtimeMs) < FILE_LIMITS.racyMs),
  };
}

export function isDatabase(file: string, stats: Stats | undefined): boolean {
  if (stats !== undefined && locked.has(inodeOf(stats))) return true;
  if (!stats?.isFile() || stats.size < 512 || stats.size % 512 !== 0) return false;
  try {
    return readAt(file, 0, SQLITE_HEADER.length).toString("latin1") === SQLITE_HEADER;
  } catch {
    // The read of its content reports the cause.
    return false;
  }
}

/** @returns the database whose WAL file, index or journal this is */
export function databaseOf(file: string): string | undefined {
  const suffix = SIDE_FILES.find((one) => file.endsWith(one));
  const main = suffix && file.slice(0, -suffix.length);
  if (!main || main.endsWith("/")) return undefined;
  const stats = statOf(main);
  return (stats?.isFile() && stats.size === 0) || isDatabase(main, stats) ? main : undefined;
}

export function hashOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("base64url");
}

/** @throws ChangedMeanwhile if the file has gone, or has fewer bytes */
export function readAt(file: string, position: number, length: number): Buffer {
  let descriptor: number;
  try {
    descriptor = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    throw ["ENOENT", "ENOTDIR", "ELOOP"].includes(codeOf(error) ?? "")
      ? new ChangedMeanwhile()
      : error;
  }
  try {
    const bytes = Buffer.allocUnsafe(length);
    if (readSync(descriptor, bytes, 0, length, position) < length) throw new ChangedMeanwhile();
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}

export function readChunk(file: string, size: number, number: number): Buffer {
  const position = number * FILE_CHUNK_BYTES;
  return readAt(file, position, Math.min(FILE_CHUNK_BYTES, size - position));
}

async function hashChunks(file: string, size: number, pause: Pause): Promise<string> {
  const hashes: string[] = [];
  for (let number = 0; number * FILE_CHUNK_BYTES < size; number += 1) {
    if (number > 0) await pause();
    hashes.push(hashOf(readChunk(file, size, number)));
  }
  return hashes.join("");
}

export interface ReadOptions {
  /** Where the copy of a database goes. The caller removes it. */
  readonly copy: string;
  /** What this member may have written to the file. */
  readonly known: readonly (FileContent | undefined)[];
  readonly pause: Pause;
}

/** @throws ChangedMeanwhile */
export async function readContent(
  file: string,
  stats: Stats,
  { copy, known, pause }: ReadOptions,
): Promise<Found> {
  const none = { mode: 0, mtimeMs: 0, size: 0, data: "" };
  const found = (content: FileContent, bytesIn = file): Found => ({ content, bytesIn });
  // Every member must be able to write in a directory.
  if (stats.isDirectory())
    return found({ kind: "directory", ...none, mode: (stats.mode & 0o777) | 0o700 });
  if (stats.isSymbolicLink()) return found({ kind: "link", ...none, data: readlinkSync(file) });
  const attributes = { mode: stats.mode & 0o777, mtimeMs: Math.round(stats.mtimeMs) };
  const { size } = stats;
  if (isDatabase(file, stats)) {
    // An untouched copy from the log is not opened, which would leave a WAL file beside it.
    const candidates = known.filter((one) => one?.kind === "database" && one.size === size);
    const isWhole = !statOf(`${file}-wal`)?.size && !statOf(`${file}-journal`)?.size;
    const raw = isWhole && candidates.length > 0 && (await hashChunks(file, size, pause));
    if (raw && candidates.some((one) => one?.data === raw))
      return found({ kind: "database", ...attributes, size, data: raw });
    locked.add(inodeOf(stats));
    if (await copyDatabase(file, copy, pause).finally(() => locked.delete(inodeOf(stats)))) {
      const copied = lstatSync(copy).size;
      const data = await hashChunks(copy, copied, pause);
      return found({ kind: "database", ...attributes, size: copied, data }, copy);
    }
  }
  const data = await hashChunks(file, size, pause);
  const isUnchanged = stampOf(file, statOf(file), false).text === stampOf(file, stats, false).text;
  // A file that has only grown has had exactly this content.
  if (!isUnchanged && (size === 0 || data !== (await hashChunks(file, size, pause))))
    throw new ChangedMeanwhile();
  return found({ kind: "file", ...attributes, size, data });
}

/**
 * Copies one snapshot page by page, so that unchanged pages give unchanged chunks.
 * @returns false if SQLite cannot read the file, which is then replicated as it is
 */
async function copyDatabase(file: string, copy: string, pause: Pause): Promise<boolean> {
  const attempt = async (mode: "read" | "write"): Promise<void> => {
    rmSync(copy, { force: true });
    const source = connect(file, mode);
    try {
      // A wait for the application's lock would block the barriers of this thread.
      source.exec("PRAGMA busy_timeout = 0; BEGIN; PRAGMA schema_version");
      let isCopying = true;
      const copied = source.backup(copy, { progress: () => BACKUP_STEP_PAGES });
      const finish = (): void => {
        isCopying = false;
        // The application's writers wait for this lock, and a pause can be long.
        source.close();
      };
      copied.then(finish, finish);
      while (isCopying) await pause();
      await copied;
    } finally {
      source.close();
    }
  };
  try {
    await attempt("read").catch((error: unknown) => {
      // Only a writer can roll back the journal of a crashed process.
      if (!sqliteCodeOf(error)?.startsWith("SQLITE_READONLY")) throw error;
      return attempt("write");
    });
    return true;
  } catch (error) {
    const code = sqliteCodeOf(error) ?? "";
    if (/^SQLITE_(NOTADB|CORRUPT)/.test(code)) return false;
    throw code.startsWith("SQLITE_BUSY") || statOf(file) === undefined
      ? new ChangedMeanwhile()
      : error;
  }
}
