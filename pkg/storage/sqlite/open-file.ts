import { existsSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { Awaitable } from "../../base/index.js";
import { messageOf } from "../../base/message-of.js";
import { StateMachineError } from "../../replication/ports/index.js";
import type { FileLock } from "../../runtime/index.js";
import { delay } from "../../runtime/index.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { systemTimers } from "../../runtime/node/time.js";
import { makePrivate } from "../../state-machine/sqlite-file/make-private.js";
import { isOpenElsewhere } from "./connection.js";
import { removeLeftovers } from "./snapshot-file.js";

/**
 * A process of an older release may have created its lock file but not yet opened the database.
 * This is how long to wait for it to do so, in milliseconds.
 */
const OLDER_VERSION_OPENS_MS = 2_000;

/**
 * Takes `<path>.lock` and passes it to `open`. Releases the lock if `open` fails.
 * @throws StateMachineError `STORAGE_FAILED` naming the process that has the file open
 */
export async function openFile<T>(
  path: string,
  open: (lock: FileLock) => Awaitable<T>,
): Promise<T> {
  const folder = dirname(path);
  if (!existsSync(folder)) await nodeFileSystem().makeDirectory(folder);
  await refuseOlderVersion(path);
  const lock = takeLock(path);
  const isNew = !existsSync(path);
  try {
    removeLeftovers(path);
    makePrivate(path);
    return await open(lock);
  } catch (error) {
    if (isNew && statSync(path, { throwIfNoEntry: false })?.size === 0) rmSync(path);
    lock.release();
    throw error;
  }
}

/**
 * Throws if a process of an older release has the database open. Its lock file holds only a pid,
 * which is meaningless across containers, so SQLite's own file locks are tested instead.
 */
async function refuseOlderVersion(path: string): Promise<void> {
  if (!existsSync(path) || !isOfOlderVersion(`${path}.lock`)) return;
  await delay(systemTimers, OLDER_VERSION_OPENS_MS);
  if (!isOpenElsewhere(path)) return;
  throw new StateMachineError(
    "STORAGE_FAILED",
    `${path} is in use: an older version that may still run left ${path}.lock, and a process has the database open; stop it first`,
  );
}

function isOfOlderVersion(lock: string): boolean {
  try {
    const owner = JSON.parse(readFileSync(lock, "utf8")) as { readonly holder?: unknown };
    return owner.holder === undefined;
  } catch {
    return false;
  }
}

function takeLock(path: string): FileLock {
  try {
    return nodeFileSystem().lock(`${path}.lock`);
  } catch (cause) {
    const reason = messageOf(cause);
    throw new StateMachineError(
      "STORAGE_FAILED",
      `${path} is in use or cannot be locked: ${reason}`,
      { cause },
    );
  }
}
