import Database from "better-sqlite3";
import { systemError } from "./system-error.js";

/** The first version whose `statfs` reports the unit of its counts. */
export const NODE_MIN = "26.1";

export function isSupportedNode(version: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [majorMin = 0, minorMin = 0] = NODE_MIN.split(".").map(Number);
  return major === majorMin ? minor >= minorMin : major > majorMin;
}

let isChecked = false;

/**
 * Checks that the native part of better-sqlite3 can be used. Call before a database is opened.
 * @throws Error with code `ENOEXEC` that names the remedy
 */
export function checkSqliteBinary(): void {
  if (isChecked) return;
  // npm only warns about `engines`. Every node passes here before it touches its data directory.
  if (!isSupportedNode(process.versions.node)) {
    throw systemError(
      "ENOEXEC",
      `nornic-replication needs Node.js ${NODE_MIN} or later, and this is ${process.versions.node}; upgrade Node.js`,
    );
  }
  try {
    new Database(":memory:").close();
  } catch (cause) {
    throw systemError(
      "ENOEXEC",
      "the binary of better-sqlite3 cannot be loaded. If the application is bundled, mark the package nornic-replication as external (esbuild: --external:nornic-replication) and install it beside the bundle; otherwise reinstall it",
      cause,
    );
  }
  isChecked = true;
}
