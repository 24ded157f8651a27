import Database from "better-sqlite3";
import { systemError } from "./system-error.js";

export const NODE_MAJOR_MIN = 26;

let isChecked = false;

/**
 * Checks that the native part of better-sqlite3 can be used. Call before a database is opened.
 * @throws Error with code `ENOEXEC` that names the remedy
 */
export function checkSqliteBinary(): void {
  if (isChecked) return;
  // npm only warns about `engines`. Every node passes here before it touches its data directory.
  if (Number.parseInt(process.versions.node, 10) < NODE_MAJOR_MIN) {
    throw systemError(
      "ENOEXEC",
      `nornic-replication needs Node.js ${NODE_MAJOR_MIN} or later, and this is ${process.versions.node}; upgrade Node.js`,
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
