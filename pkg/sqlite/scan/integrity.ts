/** Finds the corruption that checksums of rows miss: in the file's structure, and in derived data. */

import { sqliteCodeOf } from "../errors.ts";
import { findCorruption, moduleOf, type SchemaObject, schemaObjects } from "../file/catalog.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { CorruptFiles, fileTablesOf, LoggedFiles } from "../file/file-tables.ts";
import { readMetadata } from "../file/metadata.ts";
import { isRegular, nameOf } from "../format/files.ts";
import { quoteName } from "../sql/tokens.ts";

/** Other findings, such as a violated constraint, are equal on all replicas. */
const CORRUPT =
  / (in|from|of) index |^row not in PRIMARY KEY order|^malformed inverted|^fts5: |^In RTree/;

const UNUSED_CHUNKS = "SELECT hash FROM _nornic_file_chunks WHERE uses = 0";

/**
 * Yields between tables, so that it can be cancelled.
 * @returns a description of the first corruption
 */
export function* checkIntegrity(connection: Connection): Generator<void, string | undefined> {
  const corruption = findCorruption(connection);
  if (corruption !== undefined) return corruption;
  const fileTables = fileTablesOf(readMetadata(connection).files);
  const tables = [...schemaObjects(connection).filter(maintainsItsIndexes), ...fileTables];
  for (const { name } of tables) {
    yield;
    const finding = checkTable(connection, name);
    if (finding !== undefined) return `table ${name}: ${finding.replaceAll("\n", " ")}`;
  }
  return fileTables.length > 0 ? yield* checkFiles(connection) : undefined;
}

/** FS-13: needs no other replica, so it also decides between two, and protects a single one. */
function* checkFiles(connection: Connection): Generator<void, string | undefined> {
  const files = new LoggedFiles(connection);
  try {
    for (const at of files.changedSince(0)) {
      const content = files.get(at)?.content;
      if (isRegular(content)) yield* files.verify(nameOf(at), content);
    }
    // A later file may use one of these without sending it again.
    for (const hash of selectColumn<string>(connection, UNUSED_CHUNKS)) {
      files.chunk(hash);
      yield;
    }
    return undefined;
  } catch (error) {
    if (error instanceof CorruptFiles) return error.message;
    throw error;
  }
}

/** Ordinary statements can leave a full-text table with the option `content` inconsistent. */
function maintainsItsIndexes(object: SchemaObject): boolean {
  if (object.type !== "table") return false;
  return !(moduleOf(object).startsWith("fts") && /\bcontent\s*=/i.test(object.sql));
}

function checkTable(connection: Connection, name: string): string | undefined {
  try {
    const sql = `PRAGMA main.integrity_check(${quoteName(name)})`;
    return selectColumn<string>(connection, sql).find((finding) => CORRUPT.test(finding));
  } catch (error) {
    const code = sqliteCodeOf(error);
    if (code?.startsWith("SQLITE_CORRUPT")) return (error as Error).message;
    // An expression of the table cannot be evaluated, on any replica.
    if (code?.startsWith("SQLITE_ERROR")) return undefined;
    throw error;
  }
}
