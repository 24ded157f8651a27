/**
 * The files in the `sqlite` directory. While the database is open, only SQLite may close a
 * descriptor of its main file: any other close would release the process's POSIX locks.
 */

import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { isNoSpace } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { syncDirectoryNow } from "../../runtime/node/sync-path.ts";
import { SqliteError, sqliteCodeOf } from "../errors.ts";

const TEMPORARY_PREFIX = "temporary-";
const PROBE_BYTES = 1024 * 1024;
const CHANGE_COUNTER_OFFSET = 24;

export function temporaryFile(database: string): string {
  return join(
    dirname(database),
    TEMPORARY_PREFIX + Buffer.from(systemRandom.bytes(8)).toString("hex"),
  );
}

export async function removeDatabase(file: string): Promise<void> {
  for (const suffix of ["", "-wal", "-shm", "-journal"]) {
    // After a successful restore nothing is left, and nothing waits for libuv's pool.
    if (fs.existsSync(file + suffix)) await fs.promises.rm(file + suffix, { force: true });
  }
}

/** Creates the directory, or cleans it up after a crash. */
export function recoverDirectory(database: string): void {
  const directory = dirname(database);
  fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
  syncDirectoryNow(dirname(directory));
  for (const name of fs.readdirSync(directory)) {
    if (name.startsWith(TEMPORARY_PREFIX)) fs.rmSync(join(directory, name));
  }
  if (fs.existsSync(`${database}.new`)) finishReplacing(database);
}

/** Replaces the closed database with a synced file. The first rename is the commit point. */
export function replaceDatabase(database: string, replacement: string): void {
  fs.renameSync(replacement, `${database}.new`);
  finishReplacing(database);
}

function finishReplacing(database: string): void {
  syncDirectoryNow(dirname(database));
  for (const suffix of ["-wal", "-shm", "-journal", ".closed"]) {
    fs.rmSync(database + suffix, { force: true });
  }
  syncDirectoryNow(dirname(database));
  fs.renameSync(`${database}.new`, database);
  syncDirectoryNow(dirname(database));
}

/** Records the change counter of a closed database. Outside WAL mode, every write increments it. */
export function recordClose(database: string): void {
  try {
    fs.writeFileSync(`${database}.closed`, changeCounter(database), { mode: 0o600 });
  } catch (error) {
    if (!isNoSpace(error)) throw error;
  }
}

/** Call once, before the database is opened. After a crash there is no record, and it is false. */
export function wasWrittenSinceClose(database: string): boolean {
  const record = `${database}.closed`;
  if (!fs.existsSync(record)) return false;
  const recorded = fs.readFileSync(record);
  fs.rmSync(record);
  syncDirectoryNow(dirname(database));
  return (
    recorded.length > 0 && fs.existsSync(database) && !recorded.equals(changeCounter(database))
  );
}

function changeCounter(database: string): Buffer {
  const counter = Buffer.alloc(4);
  const descriptor = fs.openSync(database, "r");
  try {
    fs.readSync(descriptor, counter, 0, counter.length, CHANGE_COUNTER_OFFSET);
    return counter;
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Uses a test write, because free space figures do not reflect quotas. */
export function isDiskFull(database: string): boolean {
  const probe = temporaryFile(database);
  try {
    fs.writeFileSync(probe, new Uint8Array(PROBE_BYTES), { mode: 0o600 });
    return false;
  } catch (error) {
    return isNoSpace(error);
  } finally {
    fs.rmSync(probe, { force: true });
  }
}

/** Converts an error of this node's disk or file. Other errors are returned unchanged. */
export function toStorageError(error: unknown, database: string): unknown {
  const code = isNoSpace(error) ? "SQLITE_FULL" : sqliteCodeOf(error);
  if (code === undefined || error instanceof SqliteError) return error;
  const message = `${database}: ${(error as Error).message} (${code})`;
  if (code === "SQLITE_FULL" || (/^SQLITE_(IOERR|CANTOPEN)/.test(code) && isDiskFull(database))) {
    return new StateMachineError("STORAGE_FULL", message);
  }
  if (!/^SQLITE_(CORRUPT|NOTADB)/.test(code))
    return new StateMachineError("STORAGE_FAILED", message);
  const remedy = "run nornicctl rejoin on a member, or restore a single node from a backup";
  return new StateMachineError("STORAGE_DAMAGED", `${message}; ${remedy}`);
}

export function isFileError(error: unknown): boolean {
  return /^SQLITE_(IOERR|CANTOPEN|READONLY)/.test(sqliteCodeOf(error) ?? "");
}

/** Marks a failure that no log entry has caused, so that skipping one is not advised. */
export function toNodeFailure(error: unknown): unknown {
  if (!(error instanceof StateMachineError && error.code === "STORAGE_FAILED")) return error;
  const hint = "correct the cause, and restart the node; the log holds every acknowledged write";
  return new ReplicationError(error.code, error.message, { hint });
}
