import { invalid, SqliteError, sqliteCodeOf } from "../errors.ts";
import { storedTables } from "../file/catalog.ts";
import { type Connection, selectAll } from "../file/connection.ts";
import { appliedMigrations } from "../file/metadata.ts";
import { editedMigration, migrationChecksum, parseMigration } from "../sql/migration-script.ts";
import type { Executor } from "./executor.ts";

/**
 * Applies a migration unless it has been applied. The caller has begun an empty transaction, ends
 * it, and then calls `Executor.endTransaction`.
 * @returns false if it had been applied
 */
export function migrate(
  connection: Connection,
  executor: Executor,
  number: number,
  script: string,
  level?: number,
): boolean {
  const applied = appliedMigrations(connection);
  const checksum = migrationChecksum(script);
  if (applied[number - 1] === checksum) return false;
  if (number <= applied.length) throw editedMigration(number);
  if (number > applied.length + 1) throw invalid(`migration ${applied.length + 1} is missing`);
  const { steps, suspendsForeignKeys } = parseMigration(script, level);
  if (suspendsForeignKeys) executor.setFlag("foreign_keys", false);
  const before = suspendsForeignKeys ? violations(connection) : undefined;
  for (const step of steps) {
    if ("sql" in step) executor.run(step, []);
    else executor.setFlag("legacy_alter_table", step.legacyAlterTable);
  }
  executor.endCommand();
  // An adopted file may have violations already, so only additional ones are an error.
  for (const [violation, count] of before ? violations(connection) : []) {
    if (count <= (before?.get(violation) ?? 0)) continue;
    throw new SqliteError(
      "SQLITE_CONSTRAINT_FOREIGNKEY",
      `FOREIGN KEY constraint failed: ${violation} (ON DELETE actions do not run in a migration that drops a table)`,
    );
  }
  connection.prepare("INSERT INTO _nornic_migrations VALUES (?, ?)").run(number, checksum);
  return true;
}

/** Counts the violating rows, by a description of the foreign key. */
function violations(connection: Connection): Map<string, number> {
  const counts = new Map<string, number>();
  const sql = "SELECT parent, count(*) AS count FROM pragma_foreign_key_check(?) GROUP BY parent";
  for (const { name } of storedTables(connection)) {
    try {
      for (const row of selectAll<{ parent: string; count: number }>(connection, sql, name)) {
        counts.set(`${name} references missing rows of ${row.parent}`, row.count);
      }
    } catch (error) {
      if (sqliteCodeOf(error) !== "SQLITE_ERROR") throw error;
      counts.set((error as Error).message, 1);
    }
  }
  return counts;
}
