/** Decides whether a name that an application opens is the file in the setting `sqlite_file`. */

import path from "node:path";
import { canonicalPath } from "../../../runtime/node/canonical-path.ts";
import { loadSettings } from "../../settings/load-settings.ts";
import { supervisedNode } from "../client-variables.ts";
import { fromStartDirectory } from "../start-directory.ts";

let configured: string | undefined;

/** The absolute path. It is read on demand, because the application may first load a `.env` file. */
export function replicatedFile(): string | undefined {
  if (configured !== undefined) return configured;
  const { env } = process;
  const supervised = supervisedNode();
  const given = supervised
    ? supervised.file
    : env.NORNICDB_SQLITE_FILE || loadSettings({ env }).config.sqliteFile;
  configured = given && fromStartDirectory(given);
  return configured;
}

export function isSamePath(a: string, b: string): boolean {
  return path.relative(canonicalPath(a), canonicalPath(b)) === "";
}
