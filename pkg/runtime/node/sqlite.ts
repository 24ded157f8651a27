import Database from "better-sqlite3";
import { isSupportedNode, NODE_MIN } from "./node-version.ts";
import { systemError } from "./system-error.ts";

let isChecked = false;

/**
 * Checks the version of Node.js and the binary of better-sqlite3. Call before a database is opened.
 * @throws Error with code `ENOEXEC` that names the remedy
 */
export function checkSqliteBinary(): void {
  if (isChecked) return;
  // npm only warns about `engines`. Every node passes here before it locks its data directory.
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
