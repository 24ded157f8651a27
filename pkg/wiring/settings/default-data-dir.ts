/** The data directory of an application, if `data_dir` is not set. */

import { accessSync, constants, existsSync, lstatSync } from "node:fs";
import path from "node:path";
import { ConfigError, problemOf } from "../../config/index.ts";
import { FILES, FILES_DATA_DIR, sqliteFile } from "../../data-dir/layout.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { isMountPoint } from "../../runtime/node/volume.ts";

export interface DefaultDataDir {
  readonly dataDir: string;
  /** Why a deployment that keeps the file may still lose the directory. */
  readonly risk?: string;
}

/**
 * The data belongs on the volume of the file, which is the one that a deployment keeps. Earlier
 * releases used `./data`, so it remains the default where it has the data or the file, or is a volume.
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
  const stats = lstatSync(local, { throwIfNoEntry: false });
  const isInLocal = real.startsWith(canonicalPath(local) + path.sep);
  const prefersLocal =
    stats !== undefined &&
    (isInLocal || stats.isSymbolicLink() || isMountPoint(canonicalPath(local)));
  const isBeside =
    !existsSync(sqliteFile({ dataDir: local })) &&
    (existsSync(beside) || (!prefersLocal && canCreate(beside)));
  const dataDir = isBeside ? beside : local;
  if (isBeside || isInLocal) return { dataDir };
  const risk = `is not set, and a deployment that keeps only ${file} loses its data in ${dataDir}; set the variable to a directory on a volume`;
  return { dataDir, risk };
}

/**
 * The default without a named database. An application may serve or empty a listed path, so a new
 * directory is never inside one.
 * @throws ConfigError if no directory can be created outside
 */
export function defaultFilesDataDir(listed: readonly string[], directory: string): string {
  const real = canonicalPath(directory);
  const local = path.join(real, FILES_DATA_DIR);
  const used = [local, real + FILES_DATA_DIR].find((dataDir) =>
    existsSync(sqliteFile({ dataDir })),
  );
  const outer = listed
    .map((name) => canonicalPath(path.resolve(directory, name)))
    .find((root) => local.startsWith(path.join(root, path.sep)));
  if (used !== undefined || outer === undefined) return used ?? local;
  const beside = outer + FILES_DATA_DIR;
  if (outer !== path.dirname(outer) && (existsSync(beside) || canCreate(beside))) return beside;
  const sentence = `is not set, and ${local} is inside the listed path ${outer}; set it to a directory outside`;
  throw new ConfigError([problemOf("NORNICDB_DATA_DIR", sentence)]);
}

/** Whether `run` has kept a node here, and `./data` holds no other that a command could mean. */
export function hasFilesDataDir(directory: string): boolean {
  return (
    existsSync(sqliteFile({ dataDir: path.join(directory, FILES_DATA_DIR) })) &&
    !existsSync(path.join(directory, "data", FILES.lock))
  );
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
