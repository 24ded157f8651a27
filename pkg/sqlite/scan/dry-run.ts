/** An adoption cannot be undone, so its migrations are first tried on a copy of the file. */

import * as fs from "node:fs";
import { LEVEL_NEWEST } from "../../replication/ports/format-level.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { type Rejection, toRejection } from "../errors.ts";
import { type Connection, withConnection } from "../file/connection.ts";
import { removeDatabase, temporaryFile } from "../file/files.ts";
import { appliedMigrations, createInternalTables } from "../file/metadata.ts";
import { probeTimeZone } from "../file/time-zone.ts";
import { migrationChecksum } from "../sql/migration-script.ts";
import { Executor } from "../writer/executor.ts";
import { migrate } from "../writer/migrate.ts";
import { fileChecksum } from "./copy-source.ts";
import { checkWrites, type WriteFindings } from "./write-checks.ts";

export type DryRun =
  | { readonly failed: number; readonly rejection: Rejection }
  | (WriteFindings & { readonly recordedMigrations: number });

/**
 * Records scripts as applied in the copy that is uploaded.
 * @returns its new checksum
 */
export function recordBaseline(copy: string, scripts: readonly string[]): Promise<string> {
  withConnection(copy, (connection) => {
    connection.exec("BEGIN");
    createInternalTables(connection);
    const insert = connection.prepare("INSERT OR IGNORE INTO _nornic_migrations VALUES (?, ?)");
    for (const [at, script] of scripts.entries()) insert.run(at + 1, migrationChecksum(script));
    connection.exec("COMMIT");
  });
  return fileChecksum(copy);
}

export async function dryRun(copy: string, migrations: readonly string[]): Promise<DryRun> {
  const scratch = temporaryFile(copy);
  try {
    fs.copyFileSync(copy, scratch, fs.constants.COPYFILE_FICLONE);
    return withConnection(scratch, (connection) => migrateAndCheck(connection, migrations));
  } finally {
    await removeDatabase(scratch);
  }
}

function migrateAndCheck(connection: Connection, migrations: readonly string[]): DryRun {
  connection.exec("PRAGMA synchronous = OFF; PRAGMA foreign_keys = ON");
  createInternalTables(connection);
  const recordedMigrations = appliedMigrations(connection).length;
  const executor = new Executor(connection);
  const timestampMs = systemClock.wallMs();
  const entry = { index: 0, term: 0, timestampMs, requestId: "", data: Buffer.alloc(0) };
  executor.setLevel(LEVEL_NEWEST);
  executor.functions.begin(entry, probeTimeZone());
  try {
    executor.reloadChangedSchema();
    for (const [at, script] of migrations.entries()) {
      try {
        connection.exec("BEGIN");
        migrate(connection, executor, at + 1, script);
        executor.endCommand();
        connection.exec("COMMIT");
        executor.endTransaction();
        executor.reloadChangedSchema();
      } catch (error) {
        const rejection = toRejection(error);
        if (rejection === undefined) throw error;
        return { failed: at + 1, rejection };
      }
    }
    return { ...checkWrites(connection, executor.schema.objects), recordedMigrations };
  } finally {
    executor.functions.close();
  }
}
