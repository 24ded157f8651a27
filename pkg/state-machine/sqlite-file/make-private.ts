import { chmodSync, closeSync, openSync } from "node:fs";

/** Restricts the files to their owner. SQLite copies the database's mode to -wal and -shm. */
export function makePrivate(path: string): void {
  try {
    closeSync(openSync(path, "wx", 0o600));
  } catch {
    // Ignore the error: either the file already exists, or SQLite will report the cause on open.
  }
  for (const file of [path, `${path}-wal`, `${path}-shm`]) {
    try {
      chmodSync(file, 0o600);
    } catch {
      // Ignore the error: either the file does not exist, or another user owns it.
    }
  }
}
