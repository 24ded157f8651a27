/** VACUUM and the statistics of the query planner. */

import { statfsSync } from "node:fs";
import { invalid, SqliteError, sqliteCodeOf } from "../errors.ts";
import { describeObject, storedTables } from "../file/catalog.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import type { CommandBody } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { classify } from "../sql/classify.ts";
import { FILE_TABLE_PREFIX } from "../sql/local-state.ts";
import { quoteName } from "../sql/tokens.ts";

/** As in SQLite, statistics are stale once a table has grown or shrunk by this factor. */
const STALE_FACTOR = 10;

/** True if the command is one VACUUM. Among other statements, SQLite itself rejects it. */
export function isVacuum(body: CommandBody): boolean {
  const sql =
    body[0] === "sql" && body[1].length === 1
      ? body[1][0]?.[0]
      : body[0] === "statement" && body[1];
  try {
    return typeof sql === "string" && classify(sql).maintenance === "vacuum";
  } catch {
    return false;
  }
}

/**
 * VACUUM cannot be rolled back, and a replica cannot skip it. So before it is logged, the leader
 * builds the temporary copy once. Call between transactions.
 */
export function tryVacuum(connection: Connection): void {
  const pragma = (name: string): number => connection.pragma(name, { simple: true }) as number;
  const needed = 2 * (pragma("page_count") - pragma("freelist_count")) * pragma("page_size");
  const { bavail, bsize } = statfsSync(connection.name);
  if (bavail * bsize < needed) {
    throw new SqliteError(
      "SQLITE_FULL",
      `VACUUM did not run: it needs ${Math.ceil(needed / 2 ** 20)} MiB of free space on every node`,
    );
  }
  try {
    connection.exec("VACUUM INTO ''");
  } catch (error) {
    if (!/^SQLITE_(FULL|CANTOPEN|IOERR)/.test(sqliteCodeOf(error) ?? "")) throw error;
    throw invalid(
      `VACUUM did not run, because its temporary file cannot be written (${(error as Error).message}): set SQLITE_TMPDIR on every node`,
    );
  }
}

/**
 * Only a checkpoint returns freed pages to the file system.
 * @returns false if a reader still needs them, or the disk is full
 */
export function truncateFiles(connection: Connection): boolean {
  connection.pragma("busy_timeout = 0");
  try {
    return connection.pragma("main.wal_checkpoint(TRUNCATE)", { simple: true }) === 0;
  } catch (error) {
    if (sqliteCodeOf(error) === "SQLITE_FULL") return false;
    throw error;
  } finally {
    connection.pragma(`busy_timeout = ${SQLITE_LIMITS.busyMs}`);
  }
}

/** SQLite's `PRAGMA optimize` depends on the connection's past queries and on the page layout. */
export function optimize(connection: Connection): boolean {
  const stale = storedTables(connection).filter(({ name }) => hasStaleStatistics(connection, name));
  for (const { name } of stale) connection.exec(`ANALYZE main.${quoteName(name)}`);
  if (stale.length > 0) publishStatistics(connection);
  return stale.length > 0;
}

/** Other connections load statistics only when the schema has changed. */
export function publishStatistics(connection: Connection): void {
  // FS-8: the samples of these tables have the names of files, and the hashes of their content.
  if (describeObject(connection, "table_info", "sqlite_stat4").length > 0)
    connection.exec(`PRAGMA main.secure_delete = ON;
      DELETE FROM main.sqlite_stat4 WHERE tbl GLOB '${FILE_TABLE_PREFIX}*';
      PRAGMA main.secure_delete = OFF`);
  connection.exec("CREATE VIEW main._nornic_analyzed AS SELECT 1; DROP VIEW main._nornic_analyzed");
}

function hasStaleStatistics(connection: Connection, table: string): boolean {
  const indexes = describeObject<{ partial: number }>(connection, "index_list", table);
  if (indexes.length === 0) return false;
  const [rows = 0] = selectColumn<number>(
    connection,
    `SELECT count(*) FROM main.${quoteName(table)}`,
  );
  const hasStatistics = describeObject(connection, "table_info", "sqlite_stat1").length > 0;
  const sql = "SELECT CAST(stat AS INTEGER) FROM main.sqlite_stat1 WHERE tbl = ?";
  const counts = hasStatistics ? selectColumn<number>(connection, sql, table) : [];
  // An empty index gets no statistics.
  if (rows > 0 && counts.length < indexes.filter(({ partial }) => partial === 0).length)
    return true;
  const analyzed = Math.max(0, ...counts);
  return rows > STALE_FACTOR * analyzed || analyzed > STALE_FACTOR * rows;
}
