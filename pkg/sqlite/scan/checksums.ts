/**
 * Checksums of the logical content: the schema, and each table's rowids and typed values. Page
 * layout and the encoding of search indexes may differ between correct replicas, and are left out.
 */

import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import type { ContentSums } from "../../replication/ports/index.ts";
import { VERIFY_LIMITS } from "../../replication/verification/core/limits.ts";
import { sqliteCodeOf } from "../errors.ts";
import {
  describeObject,
  moduleOf,
  type SchemaObject,
  schemaObjects,
  storedTables,
} from "../file/catalog.ts";
import { type Connection, selectColumn } from "../file/connection.ts";
import { fileTablesOf } from "../file/file-tables.ts";
import { appliedMigrations, type Metadata, readMetadata } from "../file/metadata.ts";
import { CHECKSUMS_LEVEL } from "../format/files.ts";
import { ENTRY_LIMITS } from "../limits.ts";
import { quoteName } from "../sql/tokens.ts";

const SHARDS = VERIFY_LIMITS.shards;
const BUFFER_BYTES = 256 * 1024;

/** The part of every large table from `from` / 1,024 up to, but excluding, `to` / 1,024. */
export type Slice = readonly [from: number, to: number];

/** Rows in an order that is equal on all replicas. */
interface RowSource {
  readonly name: string;
  readonly table: string;
  readonly columns: string;
  readonly rowid?: string | undefined;
  readonly order?: string | undefined;
  /** It is compared in slices although it has few rows. */
  readonly hasLargeRows?: boolean;
}

/**
 * The idempotency cache, and the parts of an import or a transaction. The text of an error depends
 * on the version of SQLite. `_nornic_session` is left out, because its rows are never read.
 */
const INTERNAL_SOURCES: readonly RowSource[] = [
  {
    name: "_nornic_requests",
    columns: "log_index, id, at_ms, code, iif(code IS NULL, result, NULL)",
    rowid: "log_index",
  },
  { name: "_nornic_results", columns: "*", order: "end_offset", hasLargeRows: true },
  { name: "_nornic_chunks", columns: "*", order: "number", hasLargeRows: true },
].map((one) => ({ ...one, table: one.name }));

/** The traces are compared only in samples. The order of the keys depends on the releases that ran. */
function comparedState({ trace: _trace, markedTrace: _marked, ...state }: Metadata): string {
  const sorted = (value: object): object =>
    Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  return JSON.stringify(state, (_, value) =>
    value?.constructor === Object ? sorted(value) : value,
  );
}

/**
 * A table's checksum goes to the shard of its name. Yields regularly, so that it can be cancelled.
 * @param slices - default: all rows
 */
export function* checksums(
  connection: Connection,
  slices?: readonly Slice[],
): Generator<void, ContentSums> {
  const sums = new Array<number>(SHARDS).fill(0);
  const counts = new Array<number>(SHARDS).fill(0);
  const objects = schemaObjects(connection);
  const header = ["user_version", "application_id"].map((name) => connection.pragma(name));
  const hash = new RowHash();
  hash.add([JSON.stringify([objects, header, appliedMigrations(connection)])]);
  const metadata = readMetadata(connection);
  if (slices !== undefined) hash.add([metadata.markedTrace]);
  if (metadata.level >= CHECKSUMS_LEVEL) hash.add([comparedState(metadata)]);
  sums[0] = hash.take();
  for (const source of rowSources(connection, objects)) {
    const shard = crc32(source.name) % SHARDS;
    hash.add([source.name]);
    counts[shard] = (counts[shard] as number) + (yield* hashRows(connection, source, slices, hash));
    sums[shard] = ((sums[shard] as number) + hash.take()) % 2 ** 48;
  }
  return { sums, counts };
}

function* hashRows(
  connection: Connection,
  source: RowSource,
  slices: readonly Slice[] | undefined,
  hash: RowHash,
): Generator<void, number> {
  let count = 0;
  try {
    for (const clauses of rangesOf(connection, source, slices)) {
      const select = connection.prepare(`SELECT ${source.columns} FROM ${source.table} ${clauses}`);
      for (const row of select.raw().safeIntegers().iterate()) {
        count += 1;
        if (hash.add(row as unknown[])) yield;
      }
    }
  } catch (error) {
    // An unreadable table is a difference, unless it is unreadable on all replicas.
    if (!/^SQLITE_(CORRUPT|ERROR)/.test(sqliteCodeOf(error) ?? "")) throw error;
    hash.add(["unreadable"]);
  }
  return count;
}

function rangesOf(
  connection: Connection,
  { table, rowid, order = rowid, hasLargeRows }: RowSource,
  slices: readonly Slice[] | undefined,
): string[] {
  const ordered = order === undefined ? "" : `ORDER BY ${order}`;
  const smallRowsMax = hasLargeRows ? 0 : ENTRY_LIMITS.smallTableRowsMax;
  const isLarge = `SELECT 1 FROM ${table} LIMIT 1 OFFSET ${smallRowsMax}`;
  if (slices === undefined || selectColumn(connection, isLarge).length === 0) return [ordered];
  const aggregate = (expression: string): bigint =>
    connection.prepare(`SELECT ${expression} FROM ${table}`).pluck().safeIntegers().get() as bigint;
  const first = rowid === undefined ? 0n : aggregate(`min(${rowid})`);
  const size =
    rowid === undefined ? aggregate("count(*)") : aggregate(`max(${rowid})`) - first + 1n;
  const at = (shard: number): bigint => first + (size * BigInt(shard)) / BigInt(SHARDS);
  return slices.map(([from, to]) =>
    rowid === undefined
      ? `${ordered} LIMIT ${at(to) - at(from)} OFFSET ${at(from)}`
      : `WHERE ${rowid} BETWEEN ${at(from)} AND ${at(to) - 1n} ${ordered}`,
  );
}

function* rowSources(
  connection: Connection,
  objects: readonly SchemaObject[],
): Iterable<RowSource> {
  const { files, level } = readMetadata(connection);
  if (level >= CHECKSUMS_LEVEL) yield* INTERNAL_SOURCES;
  for (const { name, key, hasLargeRows = false, comparedLevel } of fileTablesOf(files))
    if (level >= comparedLevel) yield { name, table: name, columns: "*", ...key, hasLargeRows };
  const encoded = new Set<string>();
  for (const object of objects) {
    const { name } = object;
    const module = moduleOf(object);
    if (/^(rtree|rtree_i32|geopoly)$/.test(module)) {
      for (const suffix of ["node", "parent", "rowid"]) encoded.add(`${name}_${suffix}`);
      yield { name, table: quoteName(name), columns: "rowid, *", order: "rowid" };
    } else if (/^fts[345]$/.test(module)) {
      const isFts5 = module === "fts5";
      const suffixes = isFts5 ? ["data", "idx"] : ["segments", "segdir", "stat"];
      for (const suffix of suffixes) encoded.add(`${name}_${suffix}`);
      const terms = isFts5
        ? `fts5vocab(main, ${quoteName(name)}, row)`
        : `fts4aux(main, ${quoteName(name)})`;
      const table = `temp.${quoteName(`_nornic_terms_${name}`)}`;
      connection.exec(`CREATE VIRTUAL TABLE IF NOT EXISTS ${table} USING ${terms}`);
      yield { name, table, columns: "*" };
    }
  }
  for (const { name, rowid, columns } of storedTables(connection)) {
    if (encoded.has(name)) continue;
    const order = rowid ?? primaryKeyOrder(connection, name);
    const table = `${quoteName(name)} NOT INDEXED`;
    yield { name, table, rowid, order, columns: [rowid ?? "NULL", ...columns].join() };
  }
}

function primaryKeyOrder(connection: Connection, table: string): string | undefined {
  type KeyColumn = { name: string; coll: string; desc: number; key: number };
  const terms = describeObject<KeyColumn>(connection, "index_xinfo", table)
    .filter(({ key }) => key === 1)
    .map(({ name, coll, desc }) => `${quoteName(name)} COLLATE ${coll} ${desc ? "DESC" : ""}`);
  return terms.join() || undefined;
}

class RowHash {
  #hash = createHash("sha256");
  readonly #buffer = Buffer.alloc(BUFFER_BYTES);
  readonly #view = new DataView(this.#buffer.buffer);
  #used = 0;
  #hasFlushed = false;

  /** @returns true about once per buffer */
  add(row: readonly unknown[]): boolean {
    this.#hasFlushed = false;
    for (const value of row) {
      if (typeof value === "bigint") this.#view.setBigInt64(this.#tag(1), value);
      else if (typeof value === "number") this.#view.setFloat64(this.#tag(2), value);
      else if (value === null) this.#view.setFloat64(this.#tag(0), 0);
      else this.#addBytes(value as string | Buffer);
    }
    return this.#hasFlushed;
  }

  /** Returns a 48-bit checksum, and starts the next one. */
  take(): number {
    this.#flush();
    const checksum = this.#hash.digest().readUIntBE(0, 6);
    this.#hash = createHash("sha256");
    return checksum;
  }

  /** Writes a type tag, and returns the offset of the eight bytes that follow it. */
  #tag(type: number): number {
    if (this.#used + 9 > BUFFER_BYTES) this.#flush();
    this.#buffer[this.#used] = type;
    this.#used += 9;
    return this.#used - 8;
  }

  #addBytes(value: string | Buffer): void {
    const isText = typeof value === "string";
    this.#view.setFloat64(this.#tag(isText ? 3 : 4), value.length);
    if (this.#used + 3 * value.length > BUFFER_BYTES) {
      this.#flush();
      this.#hash.update(value);
    } else {
      this.#used += isText
        ? this.#buffer.write(value, this.#used)
        : value.copy(this.#buffer, this.#used);
    }
  }

  #flush(): void {
    this.#hash.update(this.#buffer.subarray(0, this.#used));
    this.#used = 0;
    this.#hasFlushed = true;
  }
}
