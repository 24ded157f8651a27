import { closeSync, fsyncSync, openSync } from "node:fs";
import { SyncedDescriptor } from "./synced-descriptor.ts";
import { codeOf, systemError } from "./system-error.ts";

/**
 * Node.js cannot fsync a directory on Windows. That is safe, because NTFS journals changes to
 * directory entries; SQLite and PostgreSQL rely on that too.
 */
const SYNCS_DIRECTORIES = process.platform !== "win32";

/** Makes the creations, renames and removals in a directory durable. */
export async function syncDirectory(path: string): Promise<void> {
  if (!SYNCS_DIRECTORIES) return;
  const directory = new SyncedDescriptor(path, "r", "r");
  try {
    await directory.sync("fsync");
  } catch (error) {
    throwUnlessUnsupported(error, path);
  } finally {
    directory.close();
  }
}

/** Like `syncDirectory`, but blocks the thread. */
export function syncDirectoryNow(path: string): void {
  if (!SYNCS_DIRECTORIES) return;
  const fd = openSync(path, "r");
  try {
    fsyncSync(fd);
  } catch (error) {
    throwUnlessUnsupported(error, path);
  } finally {
    closeSync(fd);
  }
}

/** Opens the file for writing, because Windows cannot sync a read-only handle. */
export function syncFileNow(path: string): void {
  const fd = openSync(path, "r+");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

function throwUnlessUnsupported(error: unknown, path: string): void {
  // EINVAL means that the file system, such as an automount, cannot fsync a directory. SQLite
  // ignores this error too.
  if (codeOf(error) === "EINVAL") return;
  if (codeOf(error) !== "EPERM") throw error;
  const message = `EPERM: the system does not permit fsync of the directory ${path}, so new files would not be durable; use a local file system`;
  throw systemError("EPERM", message, error);
}
