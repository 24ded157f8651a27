/** The tables of the replica that hold an application's files. They exist from the first such entry. */

import {
  chunkAt,
  FILE_BLOCK_BYTES,
  FILE_CHUNK_BYTES,
  type FileContent,
  type FilePath,
  type FileTotals,
  NO_FILES,
  nameOf,
  pathBelow,
} from "../format/files.js";
import type { Connection, Statement } from "./connection.js";
import type { Metadata } from "./metadata.js";

/** The columns of each, and of its index. None has an automatic one, whose name would lack the prefix. */
const TABLES: Readonly<Record<string, readonly [columns: string, index?: string]>> = {
  _nornic_files: [
    `(root TEXT, path TEXT, log_index INTEGER, source TEXT,
    content TEXT, PRIMARY KEY (root, path)) WITHOUT ROWID`,
    "log_index",
  ],
  _nornic_file_chunks: ["(hash TEXT PRIMARY KEY, id INTEGER, uses INTEGER) WITHOUT ROWID"],
  _nornic_file_data: ["(id INTEGER PRIMARY KEY, bytes BLOB)"],
  _nornic_file_sources: ["(source TEXT PRIMARY KEY, log_index INTEGER) WITHOUT ROWID"],
  _nornic_file_pieces: [
    "(id INTEGER PRIMARY KEY, file INTEGER, log_index INTEGER, hash TEXT, bytes BLOB)",
    "file, log_index",
  ],
  _nornic_file_parts: ["(number INTEGER PRIMARY KEY, changes TEXT, bytes BLOB)"],
};

export const CUT_TABLES = ["_nornic_file_pieces", "_nornic_file_parts"];

export function fileTablesOf(totals: FileTotals | undefined): string[] {
  const all = totals === undefined ? [] : Object.keys(TABLES);
  return all.filter((name) => totals?.lastId !== undefined || !CUT_TABLES.includes(name));
}

/** An adopted or imported file may have been a replica before. */
export function dropFileTables(connection: Connection): void {
  for (const name of Object.keys(TABLES)) connection.exec(`DROP TABLE IF EXISTS main.${name}`);
}

export function createFileTables(connection: Connection, names: readonly string[]): void {
  const tables = Object.entries(TABLES).filter(([name]) => names.includes(name));
  for (const [name, [columns]] of tables) connection.exec(`CREATE TABLE main.${name} ${columns}`);
  for (const [name, [, index]] of tables)
    if (index) connection.exec(`CREATE INDEX main.${name}_by_index ON ${name} (${index})`);
}

/** Prepares each statement at its first use, because its table may not exist before. */
export function lazyStatements<Name extends string>(
  connection: Connection,
  texts: Readonly<Record<Name, string>>,
): (name: Name) => Statement {
  const prepared = new Map<Name, Statement>();
  return (name) => {
    const statement = prepared.get(name) ?? connection.prepare(texts[name]);
    prepared.set(name, statement);
    return statement;
  };
}

/** A patched file has a slot for the hash of each chunk, and then one for each of its blocks. */
export const SLOTS = 1 + FILE_CHUNK_BYTES / FILE_BLOCK_BYTES;
export const slotOfBlock = (block: number): number => block + 1 + Math.floor(block / (SLOTS - 1));
/** The id of a piece, from the file's id and the slot. */
export const PIECE = "(? << 32 | ?)";

/** The last change of a path. */
export interface LoggedFile {
  readonly index: number;
  readonly source: string;
  /** Undefined if it was deleted. */
  readonly content: FileContent | undefined;
}

/** From level 14 every row has an empty root and the name as its path. One statement reads both forms. */
const IN_BOTH_FORMS = (select: string, condition: string): string =>
  `${select} FROM _nornic_files WHERE root = '' AND ${condition}
    UNION ALL ${select} FROM _nornic_files WHERE root = ? AND ${condition}`;

const QUERIES = {
  state: "SELECT json FROM _nornic_state",
  file: IN_BOTH_FORMS("SELECT log_index, source, content", "path = ?"),
  all: "SELECT root, path FROM _nornic_files WHERE root IN ('', ?) AND content NOT NULL",
  below: IN_BOTH_FORMS("SELECT root, path", "path > ? AND path < ? AND content NOT NULL"),
  since: `SELECT root, path FROM _nornic_files INDEXED BY _nornic_files_by_index
    WHERE log_index > ? AND source != ?`,
  hasChunk: "SELECT 1 FROM _nornic_file_chunks WHERE hash = ?",
  unusedChunk: "SELECT 1 FROM _nornic_file_chunks WHERE uses = 0 LIMIT 1",
  chunk: "SELECT bytes FROM _nornic_file_chunks JOIN _nornic_file_data USING (id) WHERE hash = ?",
  source: "SELECT log_index FROM _nornic_file_sources WHERE source = ?",
  hashes: `SELECT hash FROM _nornic_file_pieces WHERE id >= ${PIECE} AND id < ${PIECE} LIMIT 2`,
  pieces: `SELECT id & 0xffffffff, hash, bytes FROM _nornic_file_pieces
    WHERE id >= ${PIECE} AND id < ${PIECE} ORDER BY id`,
  newSlots: `SELECT id & 0xffffffff FROM _nornic_file_pieces
    INDEXED BY _nornic_file_pieces_by_index WHERE file = ? AND log_index > ?`,
} as const;

type Piece = [slot: number, hash: string | null, bytes: Buffer | null];

/** Reads the files of a replica. */
export class LoggedFiles {
  readonly #statement: (name: keyof typeof QUERIES) => Statement;
  #hasTables: boolean;

  /** @param hasTables - the open transaction has created them, and not yet saved the metadata */
  constructor(connection: Connection, hasTables = false) {
    this.#hasTables = hasTables;
    this.#statement = lazyStatements(connection, QUERIES);
  }

  totals(): FileTotals {
    const metadata: Metadata = JSON.parse(this.#statement("state").pluck().get() as string);
    return metadata.files ?? NO_FILES;
  }

  get(at: FilePath): LoggedFile | undefined {
    const params = [nameOf(at), at.root, at.path];
    const [row] = this.#select<[number, string, string | null]>("file", ...params);
    if (row === undefined) return undefined;
    const [index, source, json] = row;
    const content = json === null ? undefined : (JSON.parse(json) as FileContent);
    return { index, source, content };
  }

  /** The paths that exist below a directory, relative to its root. */
  pathsBelow(at: FilePath): string[] {
    const [name, { root, path }] = [nameOf(at), at];
    const rows =
      path === ""
        ? this.#paths("all", root)
        : this.#paths("below", `${name}/`, `${name}0`, root, `${path}/`, `${path}0`);
    // In a UTF-16 database, the range has further paths.
    return rows
      .map((one) => pathBelow(root, nameOf(one)) ?? "")
      .filter((one) => one !== "" && (path === "" || one.startsWith(`${path}/`)));
  }

  /** With the deleted ones. Use `nameOf`, because from level 14 they have no root. */
  changedSince(index: number, exceptSource = ""): FilePath[] {
    return this.#paths("since", index, exceptSource);
  }

  hasChunk(hash: string): boolean {
    return this.#select("hasChunk", hash).length > 0;
  }

  hasUnusedChunks(): boolean {
    return this.#select("unusedChunk").length > 0;
  }

  chunk(hash: string | null | undefined): Buffer | undefined {
    return this.#select<[Buffer]>("chunk", hash ?? "")[0]?.[0];
  }

  /** @returns undefined if the chunk has changed blocks, or is beyond the end */
  hashAt(content: FileContent, number: number): string | undefined {
    const id = content.pieces?.id;
    if (id === undefined) return chunkAt(content, number);
    const range = [id, number * SLOTS, id, (number + 1) * SLOTS];
    const rows = this.#select<[string | null]>("hashes", ...range);
    return (rows.length === 1 && rows[0]?.[0]) || undefined;
  }

  /** The bytes of one chunk of a file, with its changed blocks. */
  readChunk(content: FileContent, number: number): Buffer {
    const id = content.pieces?.id;
    if (id === undefined) return this.chunk(chunkAt(content, number)) ?? Buffer.alloc(0);
    const first = number * SLOTS;
    const length = Math.min(content.size - number * FILE_CHUNK_BYTES, FILE_CHUNK_BYTES);
    const result = Buffer.alloc(Math.max(length, 0));
    for (const [slot, hash, bytes] of this.#select<Piece>("pieces", id, first, id, first + SLOTS))
      (bytes ?? this.chunk(hash))?.copy(result, Math.max(slot - first - 1, 0) * FILE_BLOCK_BYTES);
    return result;
  }

  /** Shorter than a block at the end of the file. */
  readBlock(content: FileContent, block: number): Buffer {
    const id = content.pieces?.id;
    const slot = slotOfBlock(block);
    const piece = (at: number): Piece | undefined =>
      this.#select<Piece>("pieces", id, at, id, at + 1)[0];
    const changed = id === undefined ? undefined : piece(slot)?.[2];
    if (changed) return changed;
    const number = Math.floor(slot / SLOTS);
    const hash = id === undefined ? chunkAt(content, number) : piece(number * SLOTS)?.[1];
    const start = (block * FILE_BLOCK_BYTES) % FILE_CHUNK_BYTES;
    return this.chunk(hash)?.subarray(start, start + FILE_BLOCK_BYTES) ?? Buffer.alloc(0);
  }

  /** What turns the version of `index` into this patched one, apart from its size. */
  *writesSince(content: FileContent, index: number): Iterable<[offset: number, bytes: Buffer]> {
    for (const [slot] of this.#select<[number]>("newSlots", content.pieces?.id, index)) {
      const number = Math.floor(slot / SLOTS);
      const block = slot - number - 1;
      if (slot % SLOTS === 0) yield [number * FILE_CHUNK_BYTES, this.readChunk(content, number)];
      else yield [block * FILE_BLOCK_BYTES, this.readBlock(content, block)];
    }
  }

  /** The index of a sender's last entry; 0 if a restore or a failover has dropped all of them. */
  lastIndexOf(source: string): number {
    return this.#select<[number]>("source", source)[0]?.[0] ?? 0;
  }

  #paths(name: keyof typeof QUERIES, ...params: unknown[]): FilePath[] {
    return this.#select<[string, string]>(name, ...params).map(([root, path]) => ({ root, path }));
  }

  #select<Row>(name: keyof typeof QUERIES, ...params: unknown[]): Row[] {
    this.#hasTables ||= this.totals() !== NO_FILES;
    return this.#hasTables ? (this.#statement(name).raw().all(params) as Row[]) : [];
  }
}
