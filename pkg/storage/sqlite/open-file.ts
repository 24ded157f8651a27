import { existsSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { Awaitable } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import type { FileLock } from "../../runtime/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { makePrivate } from "../../state-machine/sqlite-file/make-private.ts";
import { removeLeftovers } from "./snapshot-file.ts";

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
