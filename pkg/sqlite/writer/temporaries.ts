/** Temporary objects end with their command, because a restart or a snapshot would not restore them. */

import { notReplicable } from "../errors.ts";
import { type Connection, selectAll } from "../file/connection.ts";
import { INTERNAL_PREFIX } from "../sql/local-state.ts";
import { quoteName } from "../sql/tokens.ts";

/**
 * The first format level at which temporary objects leave nothing on the writer's connection, and
 * read the replicated value of `changes()`.
 */
export const CLEAN_TEMPORARIES_LEVEL = 13;

interface Temporary {
  readonly type: "table" | "view" | "trigger" | "index";
  readonly name: string;
}

/** A virtual table precedes its shadow tables, and other tables precede those that they reference. */
const TEMPORARIES = `SELECT type, name FROM temp.sqlite_schema
  WHERE type <> 'index' AND name NOT GLOB 'sqlite_*' ORDER BY rootpage > 0, rowid DESC`;

/** The objects that hide an ordinary one, and the triggers of ordinary tables. */
const ENTANGLED = `WITH t AS (SELECT type, name, tbl_name FROM temp.sqlite_schema
    WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB '${INTERNAL_PREFIX}*')
  SELECT t.type, t.name, 'hides the ordinary ' || m.type || ' of that name' AS effect
    FROM t JOIN main.sqlite_schema AS m ON m.name = t.name COLLATE NOCASE
    WHERE replace(m.type, 'view', 'table') = replace(t.type, 'view', 'table')
  UNION ALL SELECT type, name, 'acts on ' || tbl_name FROM t
    WHERE tbl_name COLLATE NOCASE NOT IN (SELECT name FROM t WHERE type IN ('table', 'view'))`;

/** Throws if later statements would succeed without a temporary object, but with another effect. */
export function checkDroppable(connection: Connection): void {
  const [found] = selectAll<Temporary & { effect: string }>(connection, ENTANGLED);
  if (found === undefined) return;
  const { type, name, effect } = found;
  throw notReplicable(
    `a commit with the temporary (TEMP) ${type} ${name}, which ${effect},`,
    `the ${type} cannot outlast the transaction, which was rolled back; drop it before the commit, or create an ordinary ${type}`,
  );
}

export function dropTemporaries(connection: Connection): void {
  for (const { type, name } of selectAll<Temporary>(connection, TEMPORARIES))
    connection.exec(`DROP ${type} IF EXISTS temp.${quoteName(name)}`);
}

/**
 * Removes the tables that SQLite maintains itself, such as `temp.sqlite_sequence`, which cannot be
 * dropped and hide those of `main`. Any change of `temp_store` deletes the temporary database. Call
 * between transactions.
 */
export function resetTemporaryDatabase(connection: Connection, store: "MEMORY" | "DEFAULT"): void {
  connection.exec(`PRAGMA temp_store = FILE; PRAGMA temp_store = ${store}`);
}
