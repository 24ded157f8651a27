/** Tells SQLite's files from others with such names, by their bytes. */

import type { Stats } from "node:fs";
import { unitOf } from "../core/cut.ts";
import { headOf, isPaged, statOf } from "./read-disk.ts";
import { WalFile } from "./wal-file.ts";

const SQLITE_HEADER = "SQLite format 3\0";
/** Until it is synced, and after a commit in some modes, a journal begins with zeros. */
const JOURNAL_HEADERS = ["d9d505f920a163d7", "0000000000000000", ""];

export function hasSqliteHeader(file: string): boolean {
  return headOf(file, SQLITE_HEADER.length).toString("latin1") === SQLITE_HEADER;
}

/** By its header. */
export function hasRollbackJournal(file: string): boolean {
  return hasSqliteHeader(file) && headOf(file, 19)[18] === 1;
}

/** Whether it is a database, or a side file of one. */
export function belongsToDatabase(file: string): boolean {
  const main = unitOf(file);
  const hasSideFile = (): boolean => ["-wal", "-journal"].some((one) => statOf(main + one));
  return isPaged(statOf(main)) && (hasSqliteHeader(main) || hasSideFile());
}

/** A WAL file that is applied to its database, and its index. The log has neither. */
export function isApplied(file: string, stats: Stats | undefined = statOf(file)): boolean {
  if (!stats?.isFile() || !/-(wal|shm)$/.test(file) || !isPaged(statOf(unitOf(file)))) return false;
  // SQLite first truncates an index to 3 bytes.
  if (file.endsWith("-shm")) return stats.size % 4096 === 0 || stats.size === 3;
  const wal = WalFile.open(unitOf(file));
  try {
    return stats.size === 0 || wal?.isOpaque === false;
  } finally {
    wal?.close();
  }
}

export function isJournal(file: string): boolean {
  return (
    file.endsWith("-journal") &&
    statOf(file)?.isFile() === true &&
    isPaged(statOf(unitOf(file))) &&
    JOURNAL_HEADERS.includes(headOf(file, 8).toString("hex"))
  );
}

/** The side files that leave with a database. */
export function sideFilesOf(database: string, { withJournal = false } = {}): string[] {
  if (!isPaged(statOf(database))) return [];
  const applied = [`${database}-wal`, `${database}-shm`].filter((one) => isApplied(one));
  const journal = `${database}-journal`;
  return withJournal && isJournal(journal) ? [...applied, journal] : applied;
}
