import { createRequire } from "node:module";
import Database from "better-sqlite3";
import { systemError } from "./system-error.js";

let isChecked = false;

/**
 * Checks that the native part of better-sqlite3 can be used. Call before a database is opened.
 * @throws Error with code `ENOEXEC` that names the remedy
 */
export function checkSqliteBinary(): void {
  if (isChecked) return;
  const version = installedVersion();
  // This pairing ends the process with a segmentation fault, so it must not be tried.
  if (Number.parseInt(version, 10) >= 13 && Number.parseInt(process.versions.node, 10) < 22) {
    throw systemError(
      "ENOEXEC",
      `better-sqlite3 ${version} needs Node.js 22 or later, and this is ${process.versions.node}; upgrade Node.js, or run: npm install better-sqlite3@12`,
    );
  }
  try {
    new Database(":memory:").close();
  } catch (cause) {
    if (version === "") {
      throw systemError(
        "ENOEXEC",
        "the package better-sqlite3 cannot be found. If the application is bundled, mark the package nornic-replication as external (esbuild: --external:nornic-replication) and install it beside the bundle; otherwise reinstall it",
        cause,
      );
    }
    throw systemError(
      "ENOEXEC",
      `the binary of better-sqlite3 is missing or was built for another Node.js; npm 12 blocks the install script of version 12. On Node.js 22 or later, run: npm install better-sqlite3@13. Otherwise add "allowScripts": {"better-sqlite3": true} to your package.json, and run: npm rebuild better-sqlite3`,
      cause,
    );
  }
  isChecked = true;
}

/** Returns an empty string in an application's bundle, which may not resolve the package. */
function installedVersion(): string {
  try {
    return createRequire(import.meta.url ?? __filename)("better-sqlite3/package.json").version;
  } catch {
    return "";
  }
}
