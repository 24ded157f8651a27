/**
 * VACUUM renumbers the rows of a table that has neither a primary key nor an index, which breaks
 * whatever stores their rowids, such as a full-text index with external content. Any index prevents
 * that, so such a table has an empty one while VACUUM runs.
 */

import { type ColumnInfo, describeObject, storedTables } from "../file/catalog.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { INTERNAL_PREFIX } from "../sql/local-state.ts";
import { quoteName } from "../sql/tokens.ts";

/** The first format level at which VACUUM keeps all rowids. */
export const STABLE_ROWIDS_LEVEL = 10;

const PREFIX = `${INTERNAL_PREFIX}rowids_`;

export function tablesWithUnstableRowids(connection: Connection): string[] {
  const hasKey = (name: string): boolean =>
    describeObject(connection, "index_list", name).length > 0 ||
    describeObject<ColumnInfo>(connection, "table_xinfo", name).some(({ pk }) => pk > 0);
  return storedTables(connection)
    .map(({ name }) => name)
    .filter((name) => !name.startsWith("sqlite_") && !hasKey(name));
}

export function createRowidGuards(connection: Connection): void {
  for (const table of tablesWithUnstableRowids(connection)) {
    const index = quoteName(PREFIX + table);
    connection.exec(`CREATE INDEX main.${index} ON ${quoteName(table)} (0) WHERE 0`);
  }
}

/** A crash or a snapshot during VACUUM leaves the guards in the file. */
export function dropRowidGuards(connection: Connection): void {
  const sql = `SELECT name FROM main.sqlite_schema WHERE name GLOB '${PREFIX}*'`;
  for (const index of selectColumn<string>(connection, sql))
    connection.exec(`DROP INDEX main.${quoteName(index)}`);
}
