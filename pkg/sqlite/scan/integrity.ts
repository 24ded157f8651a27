/** Finds the corruption that checksums of rows miss: in the file's structure, and in derived data. */

import { sqliteCodeOf } from "../errors.js";
import { findCorruption, moduleOf, type SchemaObject, schemaObjects } from "../file/catalog.js";
import { type Connection, selectColumn } from "../file/connection.js";
import { quoteName } from "../sql/tokens.js";

/** Other findings, such as a violated constraint, are equal on all replicas. */
const CORRUPT =
  / (in|from|of) index |^row not in PRIMARY KEY order|^malformed inverted|^fts5: |^In RTree/;

/**
 * Yields between tables, so that it can be cancelled.
 * @returns a description of the first corruption
 */
export function* checkIntegrity(connection: Connection): Generator<void, string | undefined> {
  const corruption = findCorruption(connection);
  if (corruption !== undefined) return corruption;
  for (const table of schemaObjects(connection).filter(maintainsItsIndexes)) {
    yield;
    const finding = checkTable(connection, table.name);
    if (finding !== undefined) return `table ${table.name}: ${finding.replaceAll("\n", " ")}`;
  }
  return undefined;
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
