import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { StateMachineError } from "../../replication/ports/index.js";
import { toStateMachineError } from "./sqlite-error.js";

export type Connection = Database.Database;
export type Statement = Database.Statement<unknown[]>;

/** Two connections on one WAL file are safe from here on: older ones may corrupt it (FC-049). */
const VERSION_MIN = [3, 51, 3] as const;

/** Of each connection that reads, and a node has two or more. */
const READ_CACHE_KIB = 4 * 1024;
/** Of the one that writes. What it must read again is in the system's memory. */
const WRITE_CACHE_KIB = 4 * 1024;
/**
 * Changed pages stay beyond that, up to this many (16 MiB), until they are committed. Each relationship
 * changes a page in each of six trees: of 100,000 nodes and 300,000 relationships a quarter of the time went
 * into reading and spilling pages that 4 MiB do not hold. 64 MiB bring no more. SQLite takes a multiple of 256
 * for "never".
 */
const CHANGED_PAGES_MAX = 4095;
/** Mapped pages made nothing faster, and each connection's would be part of what a node weighs. */
const MMAP_BYTES = 0;
const BUSY_MS = 5_000;

/**
 * SQLite looks at a bare parameter of LIMIT to choose its plan, and prepares the statement anew for every
 * value: two thirds of what a look-up takes. A sum it leaves alone.
 */
export const limitedBy = (parameter: "?" | "@limit") => `LIMIT ${parameter} + 0`;

/** Set at every open and read back: a new file and a reopened one have different defaults. */
const PRAGMAS: Readonly<Record<string, string | number>> = {
  journal_mode: "wal",
  synchronous: 1,
  // On macOS a plain fsync leaves data in the drive's cache. No effect on other systems.
  fullfsync: 1,
  checkpoint_fullfsync: 1,
  wal_autocheckpoint: 0,
  foreign_keys: 0,
  mmap_size: MMAP_BYTES,
  temp_store: 2,
  cache_spill: CHANGED_PAGES_MAX,
};

/**
 * Opens the file with every pragma as it must be.
 * @throws StateMachineError `STORAGE_FAILED` when SQLite is too old or a pragma did not take,
 * `STORAGE_DAMAGED` for a file that is no database
 */
export function openConnection(path: string, mode: "write" | "read"): Connection {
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
    return connection;
  } catch (error) {
    connection?.close();
    throw toStateMachineError(error, path);
  }
}

/**
 * Closes the last connection that writes and leaves the -wal file as it is. SQLite would move it
 * into the database, on a full disk until no byte is left; but never while one that only reads is
 * open, nor when that one closes.
 */
export function closeWithoutMoving(connection: Connection, path: string): void {
  const reader = new Database(path, { readonly: true });
  try {
    reader.prepare("SELECT count(*) FROM sqlite_schema").get();
    connection.close();
  } finally {
    reader.close();
  }
}

/**
 * Reads a database without changing it or its -wal file.
 * On close, a read-write connection checkpoints an existing -wal file, and a read-only one leaves
 * behind the -wal and -shm files that it created. Each is used where it leaves no trace.
 */
export function readStore<T>(path: string, read: (connection: Connection) => T): T {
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
 * Whether a process other than this has the database open, also one in another container.
 * Takes an exclusive lock and releases it, without checkpointing the -wal file.
 */
export function isOpenElsewhere(path: string): boolean {
  const hasWal = existsSync(`${path}-wal`);
  const connection = new Database(path, { timeout: 0 });
  const read = () => connection.prepare("SELECT count(*) FROM sqlite_schema").get();
  try {
    // Exclusive mode can only be left again if the first read was in normal mode.
    read();
    connection.exec("PRAGMA locking_mode = exclusive; BEGIN IMMEDIATE; ROLLBACK");
    connection.pragma("locking_mode = normal");
    read();
    if (hasWal) closeWithoutMoving(connection, path);
    return false;
  } catch (error) {
    // Whatever else is wrong with it, opening it says better.
    return `${(error as { readonly code?: unknown }).code}`.startsWith("SQLITE_BUSY");
  } finally {
    connection.close();
  }
}

/** @throws StateMachineError `STORAGE_FAILED` when it is too old, the loader's error when it is not there */
export function sqliteVersion(): string {
  const connection = new Database(":memory:");
  try {
    const version = connection.prepare("SELECT sqlite_version()").pluck().get() as string;
    checkSqliteVersion(version);
    return version;
  } finally {
    connection.close();
  }
}

/** @throws StateMachineError `STORAGE_FAILED` for one that may corrupt a shared WAL file */
export function checkSqliteVersion(version: string): void {
  const parts = version.split(".").map(Number);
  for (const [i, least] of VERSION_MIN.entries()) {
    const part = parts[i] ?? 0;
    if (part > least) return;
    if (part < least) {
      throw new StateMachineError(
        "STORAGE_FAILED",
        `SQLite ${version} is too old, ${VERSION_MIN.join(".")} is needed; install the better-sqlite3 that package.json asks for`,
      );
    }
  }
}
