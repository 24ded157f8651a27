import { accessSync, closeSync, constants, openSync } from "node:fs";
import Database from "better-sqlite3";
import { messageOf } from "../../base/message-of.ts";
import type { FileLock } from "../file-system.ts";
import { checkSqliteBinary } from "./sqlite.ts";
import { codeOf, hasCode, systemError } from "./system-error.ts";

/**
 * Takes a POSIX lock on the empty file at `path`. The kernel releases it when the process dies, and
 * it is visible to other containers, and to other machines if the file system supports that. Node
 * has no API for such locks, so an SQLite exclusive transaction takes it.
 *
 * A process loses its POSIX locks when it closes any descriptor of the file, so only SQLite may
 * open it. The file is never removed: two processes could otherwise lock the old and a new file.
 * @returns undefined if the lock is held, even by another thread of this process
 */
export function takeKernelLock(path: string): FileLock | undefined {
  checkSqliteBinary();
  makePrivate(path);
  const holder = open(path);
  try {
    // Nothing is written; this keeps SQLite from creating a journal file.
    holder.pragma("journal_mode = memory");
    holder.exec("BEGIN EXCLUSIVE");
    return { release: () => void holder.close() };
  } catch (error) {
    holder.close();
    if (codeOf(error)?.startsWith("SQLITE_BUSY")) return undefined;
    throw unlockable(path, error);
  }
}

function open(path: string): Database.Database {
  try {
    return new Database(path, { timeout: 0 });
  } catch (error) {
    throw unlockable(path, error);
  }
}

function makePrivate(path: string): void {
  try {
    closeSync(openSync(path, "wx", 0o600));
  } catch (error) {
    if (!hasCode(error, "EEXIST")) throw error;
    accessSync(path, constants.W_OK);
  }
}

function unlockable(path: string, cause: unknown): Error {
  const reason = messageOf(cause);
  const message = `${path} cannot be locked (${reason}); use a file system that supports locks, and a directory that this user can write to`;
  return systemError("ENOLCK", message, cause);
}
