import { closeSync, openSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import { requireSpace } from "../../replication/ports/disk-space.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { usedBytes } from "../../state-machine/sqlite-file/file-size.ts";
import type { Connection } from "../sqlite/connection.ts";
import { storedFormat, writeFormat } from "../sqlite/schema.ts";
import { toStateMachineError } from "../sqlite/sqlite-error.ts";

/** How to write a graph store in another layout. The original is attached as `original`. */
export interface Conversion {
  readonly layout: number;
  /** DDL of the tables whose definition differs. All others keep theirs, with their indexes. */
  readonly tables: string;
  /** Tables of the original that the layout does not have. */
  readonly omitted: readonly string[];
  /** The expected size of the copy, as a multiple of the original's. */
  readonly sizeFactor: number;
  /**
   * Fills the tables that are not copied verbatim.
   * @param copy - fills a table from `select`, which must call `progress()` once per row
   */
  fill(connection: Connection, copy: (table: string, select: string) => void): void;
}

export type OnProgress = (rows: number, total: number) => void;

const PROGRESS_INTERVAL_MS = 2_000;
const CACHE_KIB = 64 * 1024;

interface SchemaEntry {
  readonly type: string;
  readonly owner: string;
  readonly sql: string;
}

/**
 * Writes the store at `path` to the new file `target` in another layout. Hashes, checksums and the
 * digest are copied and never recomputed, so whatever was corrupt or missing is still detected.
 * The copy is not synced, and is removed on failure.
 * @throws StateMachineError `STORAGE_FULL`, or `STORAGE_DAMAGED` if a table cannot be read
 */
export function copyTables(
  path: string,
  target: string,
  conversion: Conversion,
  onProgress?: OnProgress,
): void {
  rmSync(target, { force: true });
  closeSync(openSync(target, "wx", 0o600));
  let connection: Connection | undefined;
  try {
    connection = new Database(target);
    connection.exec(`PRAGMA journal_mode = memory; PRAGMA synchronous = off;
                     PRAGMA cache_size = -${CACHE_KIB}`);
    connection.prepare("ATTACH ? AS original").run(path);
    assertFreeSpace(connection, path, conversion);
    fillTables(connection, conversion, onProgress);
    writeFormat(connection, { ...storedFormat(connection), layout: conversion.layout });
    connection.close();
  } catch (error) {
    const failure = toStateMachineError(error, path);
    connection?.close();
    rmSync(target, { force: true });
    throw failure;
  }
}

function assertFreeSpace(connection: Connection, path: string, conversion: Conversion): void {
  const task = `converting ${path} to layout ${conversion.layout}`;
  const bytes = usedBytes(connection, "original") * conversion.sizeFactor;
  requireSpace(nodeFileSystem(), { task, directory: dirname(path), bytes });
}

function fillTables(connection: Connection, conversion: Conversion, onProgress?: OnProgress): void {
  connection.exec(conversion.tables);
  const redefined = [...tablesOf(schemaOf(connection, "main")), ...conversion.omitted];
  const original = schemaOf(connection, "original");
  const kept = original.filter(({ owner }) => !redefined.includes(owner));
  for (const { sql } of kept) connection.exec(sql);
  const copied = tablesOf(original).filter((table) => !conversion.omitted.includes(table));
  defineProgress(connection, copied, onProgress);
  const remaining = new Set(tablesOf(kept));
  const copy = (table: string, select: string): void => {
    connection.exec(`INSERT INTO main."${table}" ${select}`);
    remaining.delete(table);
  };
  conversion.fill(connection, copy);
  for (const table of remaining)
    copy(table, `SELECT * FROM original."${table}" NOT INDEXED WHERE progress()`);
}

/** Lists tables before indexes. */
function schemaOf(connection: Connection, schema: string): readonly SchemaEntry[] {
  const sql = `SELECT type, tbl_name AS owner, sql FROM ${schema}.sqlite_schema
               WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*' ORDER BY type <> 'table', rowid`;
  return connection.prepare(sql).all() as SchemaEntry[];
}

function tablesOf(schema: readonly SchemaEntry[]): readonly string[] {
  return schema.filter(({ type }) => type === "table").map(({ owner }) => owner);
}

function defineProgress(
  connection: Connection,
  tables: readonly string[],
  onProgress: OnProgress | undefined,
): void {
  const count = (table: string) =>
    connection.prepare(`SELECT count(*) FROM original."${table}" NOT INDEXED`).pluck().get();
  const total = onProgress && tables.reduce((sum, table) => sum + Number(count(table)), 0);
  let rows = 0;
  let reportedMs = systemClock.monotonicMs();
  connection.function("progress", () => {
    rows += 1;
    if (total !== undefined && systemClock.monotonicMs() - reportedMs >= PROGRESS_INTERVAL_MS) {
      reportedMs = systemClock.monotonicMs();
      onProgress?.(rows, total);
    }
    return 1;
  });
}
