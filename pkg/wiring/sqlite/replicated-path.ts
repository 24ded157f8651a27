/** Decides whether a name that an application opens is the file in the setting `sqlite_file`. */

import { readlinkSync, realpathSync } from "node:fs";
import path from "node:path";
import { unescape as percentDecode } from "node:querystring";
import { loadSettings } from "../settings/load-settings.js";
import { fromStartDirectory } from "./preload/start-directory.js";

/** Linux's limit, which also ends a cycle. */
const LINKS_MAX = 40;

let configured: string | undefined;

/** The absolute path. It is read on demand, because the application may first load a `.env` file. */
export function replicatedFile(): string | undefined {
  if (configured !== undefined) return configured;
  const { env } = process;
  const given = env.NORNICDB_SQLITE_FILE || loadSettings({ env }).config.sqliteFile;
  configured = given && fromStartDirectory(given);
  return configured;
}

/** @returns the path in a file name or `file:` URI; undefined for a database in memory */
export function pathOf(filename: string): string | undefined {
  const [, uriPath, query] = /^file:(?:\/\/[^/]*)?([^?#]*)\??([^#]*)/.exec(filename) ?? [];
  if (new URLSearchParams(query).get("mode") === "memory") return undefined;
  const name =
    uriPath === undefined ? filename : percentDecode(uriPath).replace(/^\/(?=\w:\/)/, "");
  return name === "" || name === ":memory:" ? undefined : name;
}

export function isSamePath(a: string, b: string): boolean {
  return path.relative(canonical(a), canonical(b)) === "";
}

/** Resolves symbolic links, also if the file or its directories do not exist. */
function canonical(file: string, links = 0): string {
  const real = attempt(() => realpathSync.native(file));
  if (real !== undefined || path.dirname(file) === file) return real ?? file;
  const directory = canonical(path.dirname(file), links);
  const target = links < LINKS_MAX ? attempt(() => readlinkSync(file)) : undefined;
  if (target === undefined) return path.join(directory, path.basename(file));
  return canonical(path.resolve(directory, target), links + 1);
}

function attempt(read: () => string): string | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
