// Gives a checkout the better-sqlite3 that suits the running Node.js. The lock file has version 12,
// because 13 crashes Node.js 20. Later versions of Node.js get 13, which ships its binaries: 12 may
// need a compiler, and aborts if it is compiled for Node.js 24.19. `allowScripts` therefore denies
// the install script, and it runs here only where it is needed.
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";

export const SQLITE_FOLDER = "node_modules/better-sqlite3";
const VERSION_WITH_BINARIES = "13.2.0";

/**
 * @param {string} root - a checkout whose dependencies are installed
 * @param {string} node - the version of Node.js
 * @returns {string[][]} the arguments of the npm commands to run in `root`
 */
export function sqliteCommands(root, node = process.versions.node) {
  const read = (...parts) => JSON.parse(readFileSync(path.join(root, ...parts), "utf8"));
  const installed = read(SQLITE_FOLDER, "package.json").version;
  const flags = ["--no-save", "--ignore-scripts", "--no-audit", "--no-fund"];
  const install = (version) =>
    installed === version ? [] : [["install", ...flags, `better-sqlite3@${version}`]];
  if (Number.parseInt(node, 10) >= 22) return install(VERSION_WITH_BINARIES);
  const { version } = read("package-lock.json").packages[SQLITE_FOLDER];
  const binary = path.join(root, SQLITE_FOLDER, "build/Release/better_sqlite3.node");
  if (installed === version && existsSync(binary)) return [];
  return [...install(version), ["run", "install", "--prefix", SQLITE_FOLDER]];
}
