import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { StateMachineError } from "../../replication/ports/index.ts";
import { checkSqliteBinary } from "../../runtime/node/sqlite.ts";
import { definePropertiesText } from "./graph/stored-properties.ts";
import { toStateMachineError } from "./sqlite-error.ts";

export type Connection = Database.Database;
export type Statement = Database.Statement<unknown[]>;
export type Prepare = (sql: string) => Statement;

/** Older SQLite versions can corrupt a WAL file that two connections share (FC-049). */
const VERSION_MIN = [3, 51, 3] as const;

/** Page cache of each read connection. A node has two or more of them. */
export const READ_CACHE_KIB = 4 * 1024;
/** Page cache of the writer. It can be small because the OS page cache serves misses. */
export const WRITE_CACHE_KIB = 4 * 1024;
/**
 * Number of dirty pages (16 MiB) that may stay in memory until commit, in addition to the page
 * cache. Each edge dirties a page in six B-trees. With 4 MiB, loading 100,000 nodes and 300,000
 * edges spent a quarter of its time spilling and rereading pages; 64 MiB gained nothing. The value
 * is not 4096 because SQLite treats a multiple of 256 as "never spill".
 */
const DIRTY_PAGES_MAX = 4095;
/** mmap gave no speedup, and each connection's mapping would add to the resident set size. */
const MMAP_BYTES = 0;
const BUSY_MS = 5_000;
/** A -wal file that a long read made larger than this is truncated when it restarts. */
const WAL_BYTES_KEPT = 256 * 1024 * 1024;

/**
 * Builds a LIMIT clause that avoids replanning. SQLite re-prepares a statement for each value of a
 * bare LIMIT parameter, which takes two thirds of a lookup's time. An expression such as `? + 0`
 * prevents that.
 */
export const limitedBy = (parameter: "?" | "@limit") => `LIMIT ${parameter} + 0`;

/** Set and verified on every open, because new and reopened files have different defaults. */
const PRAGMAS: Readonly<Record<string, string | number>> = {
  journal_mode: "wal",
  synchronous: 1,
  // On macOS a plain fsync leaves data in the drive's cache. No effect on other systems.
  fullfsync: 1,
  checkpoint_fullfsync: 1,
  wal_autocheckpoint: 0,
  journal_size_limit: WAL_BYTES_KEPT,
  foreign_keys: 0,
  mmap_size: MMAP_BYTES,
  temp_store: 2,
  cache_spill: DIRTY_PAGES_MAX,
};

/**
 * Opens a connection, then sets and verifies its pragmas.
 * @throws StateMachineError `STORAGE_FAILED` if SQLite is too old or a pragma has no effect;
 * `STORAGE_DAMAGED` if the file is not a database
 */
export function openConnection(path: string, mode: "write" | "read"): Connection {
  checkSqliteBinary();
  let connection: Connection | undefined;
  try {
    connection = new Database(path, { readonly: mode === "read", timeout: BUSY_MS });
    const version = connection.prepare("SELECT sqlite_version()").pluck().get() as string;
    checkSqliteVersion(version);
    const cache_size = -(mode === "write" ? WRITE_CACHE_KIB : READ_CACHE_KIB);
    for (const [name, value] of Object.entries({ ...PRAGMAS, cache_size })) {
      if (mode === "write" || name !== "journal_mode") connection.pragma(`${name} = ${value}`);
      const actual = connection.pragma(name, { simple: true });
      if (actual !== value) {
        throw new StateMachineError(
          "STORAGE_FAILED",
          `${path}: pragma ${name} is ${String(actual)}, it must be ${value}`,
        );
      }
    }
    definePropertiesText(connection);
    return connection;
  } catch (error) {
    connection?.close();
    throw toStateMachineError(error, path);
  }
}

export function withWriteConnection<T>(path: string, use: (connection: Connection) => T): T {
  const connection = openConnection(path, "write");
  try {
    return use(connection);
  } finally {
    connection.close();
  }
}

/**
 * Closes the last write connection without the checkpoint that SQLite runs on close, which could
 * use up a nearly full disk. A temporary read-only connection suppresses the checkpoint, and never
 * runs one itself.
 */
export function closeWithoutCheckpoint(connection: Connection, path: string): void {
  checkSqliteBinary();
  const reader = new Database(path, { readonly: true });
  try {
    reader.prepare("SELECT count(*) FROM sqlite_schema").get();
    connection.close();
  } finally {
    reader.close();
  }
}

/**
 * Reads a database without changing it or its -wal file. The connection is read-only if a -wal file
 * exists, because a read-write one would checkpoint on close. Otherwise it is read-write, because a
 * read-only one would leave new -wal and -shm files behind.
 */
export function readStore<T>(path: string, read: (connection: Connection) => T): T {
  checkSqliteBinary();
  let connection: Connection | undefined;
  try {
    connection = new Database(path, { readonly: existsSync(`${path}-wal`), fileMustExist: true });
    return read(connection);
  } catch (error) {
    throw toStateMachineError(error, path);
  } finally {
    connection?.close();
  }
}

/**
 * Returns the version of the SQLite library.
 * @throws StateMachineError `STORAGE_FAILED` if SQLite is too old; a loader error if it is missing
 */
export function sqliteVersion(): string {
  checkSqliteBinary();
  const connection = new Database(":memory:");
  try {
    const version = connection.prepare("SELECT sqlite_version()").pluck().get() as string;
    checkSqliteVersion(version);
    return version;
  } finally {
    connection.close();
  }
}

/** @throws StateMachineError `STORAGE_FAILED` for a version that can corrupt a shared WAL file */
export function checkSqliteVersion(version: string): void {
  const parts = version.split(".").map(Number);
  for (const [i, least] of VERSION_MIN.entries()) {
    const part = parts[i] ?? 0;
    if (part > least) return;
    if (part < least) {
      throw new StateMachineError(
        "STORAGE_FAILED",
        `SQLite ${version} is too old, ${VERSION_MIN.join(".")} is needed; install the better-sqlite3 version from package.json`,
      );
    }
  }
}

/** Prepares each SQL text once. Nothing is evicted, so the set of texts must be bounded. */
export function statementCache(connection: Connection): Prepare {
  const statements = new Map<string, Statement>();
  return (sql) => {
    let statement = statements.get(sql);
    if (statement === undefined) {
      statement = connection.prepare(sql);
      statements.set(sql, statement);
    }
    return statement;
  };
}
