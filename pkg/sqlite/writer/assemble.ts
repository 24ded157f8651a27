/** Builds the replica that an adoption or an import installs. */

import { appendFileSync } from "node:fs";
import { sqliteCodeOf } from "../errors.ts";
import { type Connection, selectColumn, withConnection } from "../file/connection.ts";
import { createFileTables, dropFileTables, fileTablesOf } from "../file/file-tables.ts";
import { createInternalTables, type Metadata } from "../file/metadata.ts";
import type { CommandBody } from "../format/command.ts";

const UPLOADED_CHUNKS = "SELECT bytes FROM _nornic_chunks WHERE number >= 0 ORDER BY number";
const STAGED_CHUNKS = "SELECT bytes FROM _nornic_chunks WHERE number < 0 ORDER BY number DESC";

interface Installation {
  readonly body: CommandBody;
  /** Of its entry. */
  readonly index: number;
  readonly target: string;
  reportProgress(): void;
}

/** @returns false, with the reason in `metadata`, if the chunks of an import are no database */
export function assemble(
  connection: Connection,
  metadata: Metadata,
  { body, index, target, reportProgress }: Installation,
): boolean {
  const { upload, staging } = metadata;
  const isImport = body[0] === "import" && staging !== undefined;
  joinChunks(connection, isImport ? STAGED_CHUNKS : UPLOADED_CHUNKS, target, reportProgress);
  if (isImport && !isDatabase(target)) {
    metadata.staging = { ...staging, defect: "the staged file is not a database" };
    return false;
  }
  const changes = isImport
    ? { imported: { id: staging.id, index } }
    : { adopted: upload?.checksum ?? null };
  toReplica(
    connection,
    { ...metadata, upload: null, staging: undefined, ...changes },
    target,
    isImport,
  );
  return true;
}

/** The command has checked the file. This keeps any other bytes from stopping every member. */
function isDatabase(file: string): boolean {
  try {
    withConnection(file, (one) => selectColumn(one, "SELECT count(*) FROM sqlite_schema"));
    return true;
  } catch (error) {
    if (/^SQLITE_(NOTADB|CORRUPT|ERROR)/.test(sqliteCodeOf(error) ?? "")) return false;
    throw error;
  }
}

/** Writes the chunks that `query` selects to `target`. */
function joinChunks(
  connection: Connection,
  query: string,
  target: string,
  reportProgress: () => void,
): void {
  for (const bytes of connection.prepare(query).pluck().iterate()) {
    appendFileSync(target, bytes as Buffer, { mode: 0o600 });
    reportProgress();
  }
}

/**
 * Makes a plain file a replica, with this database's idempotency cache and the application's files.
 * @param keepsMigrations - this database's records of migrations replace those of the file
 */
function toReplica(
  connection: Connection,
  metadata: Metadata,
  target: string,
  keepsMigrations: boolean,
): void {
  withConnection(target, (replica) => {
    replica.exec("BEGIN");
    createInternalTables(replica);
    dropFileTables(replica);
    createFileTables(replica, fileTablesOf(metadata.files));
    // ATTACH would fail for a file in UTF-16.
    for (const table of [
      "_nornic_requests",
      "_nornic_results",
      ...(keepsMigrations ? ["_nornic_migrations"] : []),
      ...fileTablesOf(metadata.files).map(({ name }) => name),
    ]) {
      const select = connection.prepare(`SELECT * FROM ${table}`).raw().safeIntegers();
      const insert = replica.prepare(
        `INSERT INTO ${table} VALUES (${select.columns().map(() => "?")})`,
      );
      replica.exec(`DELETE FROM ${table}`);
      for (const row of select.iterate()) insert.run(row);
    }
    replica.prepare("UPDATE _nornic_state SET json = ?").run(JSON.stringify(metadata));
    replica.exec("COMMIT");
  });
}
