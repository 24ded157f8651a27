/** Temporary objects end with their command, because a restart or a snapshot would not restore them. */

import { type Connection, selectAll } from "../file/connection.js";
import { quoteName } from "../sql/tokens.js";

/**
 * The first format level at which temporary objects leave nothing on the writer's connection, and
 * read the replicated value of `changes()`.
 */
export const CLEAN_TEMPORARIES_LEVEL = 13;

export interface Temporary {
  readonly type: "table" | "view" | "trigger";
  readonly name: string;
}

/** A virtual table precedes its shadow tables, and other tables precede those that they reference. */
const TEMPORARIES = `SELECT type, name FROM temp.sqlite_schema
  WHERE type <> 'index' AND name NOT GLOB 'sqlite_*' ORDER BY rootpage > 0, rowid DESC`;

export function dropTemporaries(connection: Connection): Temporary[] {
  const objects = selectAll<Temporary>(connection, TEMPORARIES);
  for (const { type, name } of objects)
    connection.exec(`DROP ${type} IF EXISTS temp.${quoteName(name)}`);
  return objects;
}

/**
 * Removes the tables that SQLite maintains itself, such as `temp.sqlite_sequence`, which cannot be
 * dropped and hide those of `main`. Any change of `temp_store` deletes the temporary database. Call
 * between transactions.
 */
export function resetTemporaryDatabase(connection: Connection, store: "MEMORY" | "DEFAULT"): void {
  connection.exec(`PRAGMA temp_store = FILE; PRAGMA temp_store = ${store}`);
}
