import { cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import path from "node:path";
import { LAUNCHER, ROOT } from "../../harness/nornicd.js";
import { nodeSqliteDirectory } from "../../harness/prerequisites.js";
import { scratchDirectory } from "./cluster.js";

/** A Node.js, and an installation of this package that runs on it. */
export interface Runtime {
  readonly node: string;
  readonly launcher: string;
  readonly preload: string;
}

export const OWN_RUNTIME: Runtime = {
  node: process.execPath,
  launcher: LAUNCHER,
  preload: path.join(LAUNCHER, "../../../lib/register.cjs"),
};

/** The versions of Node.js with `node:sqlite`. CI runs the first. */
export const NODE_SQLITE_VERSIONS = ["24", "22", "26"] as const;

/** The bundles are copied, so that they find the better-sqlite3 of that version. */
export function runtimeOf(version: string): Runtime {
  const installed = nodeSqliteDirectory(version);
  const copy = scratchDirectory();
  const filter = (file: string) => !/\.map$|[\\/](own-[^\\/]*|console)$/.test(file);
  for (const name of ["package.json", "dist/lib", "dist/cmd"])
    cpSync(path.join(ROOT, name), path.join(copy, name), { recursive: true, filter });
  mkdirSync(path.join(copy, "node_modules"));
  const { bin, dependencies } = JSON.parse(readFileSync(path.join(ROOT, "package.json"), "utf8"));
  for (const name of Object.keys(dependencies)) {
    const origin = name === "better-sqlite3" ? installed : ROOT;
    symlinkSync(path.join(origin, "node_modules", name), path.join(copy, "node_modules", name));
  }
  return {
    node: path.join(installed, "node"),
    launcher: path.join(copy, bin["nornic-replication"]),
    preload: path.join(copy, "dist/lib/register.cjs"),
  };
}
