/** The data directory of an application's SQLite file, if `data_dir` is not set. */

import { accessSync, constants, existsSync, statSync } from "node:fs";
import path from "node:path";
import { ConfigError, problemOf } from "../../config/index.js";
import { sqliteFile } from "../../data-dir/layout.js";
import { canonicalPath } from "../../runtime/node/canonical-path.js";
import { isMountPoint } from "../../runtime/node/volume.js";

export interface DefaultDataDir {
  readonly dataDir: string;
  /** Why a deployment that keeps the file may still lose the directory. */
  readonly warning?: string;
}

/**
 * The data belongs on the volume of the file, which is the one that a deployment keeps. Earlier
 * releases used `./data`, which may be a volume too, so it remains the default where it exists.
 * @param file - absolute
 * @param directory - the working directory
 * @throws ConfigError if both places hold a database
 */
export function defaultDataDir(file: string, directory: string): DefaultDataDir {
  const real = canonicalPath(file);
  const beside = `${real}.nornic`;
  const local = path.join(directory, "data");
  if ([beside, local].every((dataDir) => existsSync(sqliteFile({ dataDir })))) {
    const sentence = `is not set, and both ${beside} and ${local} hold a database; set it to the one to use`;
    throw new ConfigError([problemOf("NORNICDB_DATA_DIR", sentence)]);
  }
  const hasLocal = statSync(local, { throwIfNoEntry: false })?.isDirectory() === true;
  const isBeside =
    !existsSync(sqliteFile({ dataDir: local })) &&
    (existsSync(beside) || (!hasLocal && canCreate(beside)));
  const dataDir = isBeside ? beside : local;
  // A container can mount a single file.
  const isKeptWithFile = isBeside
    ? !isMountPoint(real)
    : real.startsWith(canonicalPath(local) + path.sep);
  if (isKeptWithFile) return { dataDir };
  const warning = `NORNICDB_DATA_DIR: is not set, so the data of ${file} is in ${dataDir}, and a deployment that keeps only the file loses it; move that directory to a volume, and set the variable to its path`;
  return { dataDir, warning };
}

function canCreate(directory: string): boolean {
  const parent = path.dirname(directory);
  if (!existsSync(parent)) return canCreate(parent);
  try {
    accessSync(parent, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
