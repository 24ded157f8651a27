/** What the preload does at the application's path without a node. */

import { existsSync } from "node:fs";
import { sqliteFile } from "../../../data-dir/layout.ts";
import { systemError } from "../../../runtime/node/system-error.ts";
import { examinePath } from "../../../sqlite/adoption/guard/guard-file.ts";
import { createEmptyFile } from "../../../sqlite/adoption/guard/path-guard.ts";
import { SqliteError } from "../../../sqlite/errors.ts";
import { connect } from "../../../sqlite/file/connection.ts";
import { pathOf } from "../../../sqlite/file/path-of.ts";
import { isAdoptable } from "../../../sqlite/writer/adopt.ts";
import { loadApplicationSettings } from "../../settings/application-settings.ts";
import { fromStartDirectory, START_DIRECTORY } from "../start-directory.ts";
import { isSamePath, replicatedFile } from "./replicated-path.ts";

/**
 * Called with each name that a real driver opens.
 * @param fork - the driver's package, if the preload does not replace it
 */
export function refuseIfReplicated(filename: string, fork?: string): void {
  const opened = pathOf(filename);
  const file = opened === undefined ? undefined : replicatedFile();
  if (opened === undefined || file === undefined || !isSamePath(opened, file)) return;
  const cause =
    fork === undefined
      ? "this copy of the driver was loaded past the preload, by a loader or from a bundle: compile the application first, mark the driver as external, or import nornic-replication/better-sqlite3 or nornic-replication/sqlite3"
      : `the driver ${fork} is not supported: open this file with better-sqlite3, sqlite3, node:sqlite or libsql 0.5`;
  throw new SqliteError("SQLITE_CANTOPEN", `${file} is replicated, but ${cause}`);
}

/** @returns the error of a call that would copy the guard as if it were the database */
export function refusalOfCopy(source: string): Error | undefined {
  const file = replicatedFile();
  if (file === undefined || !isSamePath(source, file) || examinePath(file).kind !== "guard")
    return undefined;
  return systemError(
    "EPERM",
    `nothing was read, because ${file} is a guard, and has none of the replicated database's data: use the driver's backup() or nornicctl sqlite export, or list the database in NORNICDB_FILES instead of naming it`,
  );
}

/** Creates an empty file if the replica has tables. The node replaces it with the guard. */
export function createFileOfDatabase(): void {
  try {
    const { config } = loadApplicationSettings({ env: process.env }, START_DIRECTORY);
    const replica = fromStartDirectory(sqliteFile(config));
    if (!existsSync(replica)) return;
    const connection = connect(replica, "read");
    try {
      if (!isAdoptable(connection)) createEmptyFile(replicatedFile() as string);
    } finally {
      connection.close();
    }
  } catch {
    // The start of the node reports invalid settings and an unusable replica.
  }
}
