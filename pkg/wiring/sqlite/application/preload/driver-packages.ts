/** Identifies the package of a loaded file. Aliases and bundlers give its directory another name. */

import { readFileSync } from "node:fs";
import path from "node:path";

/** The packages that the preload replaces, with their entry points in `lib`. */
const ENTRY_POINTS = {
  "better-sqlite3": /^(index|(linux|darwin|win32)\w*-\w+)\.js$/,
  sqlite3: /^sqlite3\.js$/,
} as const;

export type DriverPackage = keyof typeof ENTRY_POINTS;

const DRIVERS = Object.keys(ENTRY_POINTS) as DriverPackage[];

/** @returns the driver whose entry point this is, also for a fork of the same name in a scope */
export function driverOf(file: string): DriverPackage | undefined {
  const lib = path.dirname(file);
  if (path.basename(lib) !== "lib") return undefined;
  const driver = DRIVERS.find((name) => ENTRY_POINTS[name].test(path.basename(file)));
  return driver !== undefined && isPackage(path.dirname(lib), driver) ? driver : undefined;
}

export interface AddonOrigin {
  readonly isSqlite: boolean;
  /** The name of its package, if that is a SQLite driver which the preload does not replace. */
  readonly fork: string | undefined;
}

export function originOfAddon(file: string): AddonOrigin {
  const [, root] = /^(.*[\\/]node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+)[\\/]/s.exec(file) ?? [];
  const name = root === undefined ? "" : nameOf(root);
  const isFork = /sql/i.test(name) && !DRIVERS.some((driver) => isPackage(root ?? "", driver));
  return { isSqlite: /sqlite|libsql/i.test(file + name), fork: isFork ? name : undefined };
}

function isPackage(root: string, driver: DriverPackage): boolean {
  return path.basename(root) === driver || path.posix.basename(nameOf(root)) === driver;
}

function nameOf(root: string): string {
  try {
    return String(JSON.parse(readFileSync(path.join(root, "package.json"), "utf8")).name);
  } catch {
    return "";
  }
}
