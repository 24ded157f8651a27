/** The tables of the replica that hold an application's files. They exist from the first such entry. */

import { crc32 } from "node:zlib";
import { StateMachineError } from "../../replication/ports/state-machine.ts";
import { ContentCheck, chunkCount, hashOf } from "../format/file-digest.ts";
import {
  CHECKSUMS_LEVEL,
  CUTS_LEVEL,
  chunkAt,
  FILE_BLOCK_BYTES,
  FILE_CHUNK_BYTES,
  FILES_LEVEL,
  type FileContent,
  type FilePath,
  type FileTotals,
  NO_FILES,
  nameOf,
  pathBelow,
} from "../format/files.ts";
import type { FILE_TABLE_PREFIX } from "../sql/local-state.ts";
import type { Connection, Statement } from "./connection.ts";
import type { Metadata } from "./metadata.ts";

export interface FileTable {
  /** FS-8: the SQL guard refuses every name with this prefix. */
  readonly name: `${typeof FILE_TABLE_PREFIX}${string}`;
  /** It must have no automatic index, whose name would lack the prefix. */
  readonly definition: string;
  /** The columns of its only index. */
  readonly index?: string;
  /** Its rowid, or else the columns of its primary key. */
  readonly key: { readonly rowid: string } | { readonly order: string };
  readonly hasLargeRows?: boolean;
  /** The first format levels at which it exists, and at which replicas compare it. */
  readonly level: number;
  readonly comparedLevel: number;
}

const FILE_TABLES: readonly FileTable[] = [
  {
    name: "_nornic_files",
    definition: `(root TEXT, path TEXT, log_index INTEGER, source TEXT,
    content TEXT, PRIMARY KEY (root, path)) WITHOUT ROWID`,
    index: "log_index",
    key: { order: "root, path" },
    level: FILES_LEVEL,
    comparedLevel: FILES_LEVEL,
  },
  {
    name: "_nornic_file_chunks",
    definition: "(hash TEXT PRIMARY KEY, id INTEGER, uses INTEGER) WITHOUT ROWID",
    key: { order: "hash" },
    level: FILES_LEVEL,
    comparedLevel: FILES_LEVEL,
  },
  {
    name: "_nornic_file_data",
    definition: "(id INTEGER PRIMARY KEY, bytes BLOB)",
    key: { rowid: "id" },
    hasLargeRows: true,
    level: FILES_LEVEL,
    comparedLevel: FILES_LEVEL,
  },
  {
    name: "_nornic_file_sources",
    definition: "(source TEXT PRIMARY KEY, log_index INTEGER) WITHOUT ROWID",
    key: { order: "source" },
    level: FILES_LEVEL,
    comparedLevel: CHECKSUMS_LEVEL,
  },
  {
    // A row without bytes names a chunk. In the row of a block, `hash` is its `blockChecksum`.
    name: "_nornic_file_pieces",
    definition: "(id INTEGER PRIMARY KEY, file INTEGER, log_index INTEGER, hash TEXT, bytes BLOB)",
    index: "file, log_index",
    // The ids are sparse, so equal ranges of them would hold very unequal shares of the rows.
    key: { order: "id" },
    hasLargeRows: true,
    level: CUTS_LEVEL,
    comparedLevel: CHECKSUMS_LEVEL,
  },
  {
    name: "_nornic_file_parts",
    definition: "(number INTEGER PRIMARY KEY, changes TEXT, bytes BLOB)",
    key: { rowid: "number" },
    hasLargeRows: true,
    level: CUTS_LEVEL,
    comparedLevel: CHECKSUMS_LEVEL,
  },
];

export const CUT_TABLES = FILE_TABLES.filter(({ level }) => level === CUTS_LEVEL);

/** The tables that a replica with these totals has. */
export function fileTablesOf(totals: FileTotals | undefined): FileTable[] {
  if (totals === undefined) return [];
  return FILE_TABLES.filter((one) => totals.lastId !== undefined || !CUT_TABLES.includes(one));
}

/** An adopted or imported file may have been a replica before. */
export function dropFileTables(connection: Connection): void {
  for (const { name } of FILE_TABLES) connection.exec(`DROP TABLE IF EXISTS main.${name}`);
}

export function createFileTables(connection: Connection, tables: readonly FileTable[]): void {
  for (const { name, definition } of tables)
    connection.exec(`CREATE TABLE main.${name} ${definition}`);
  for (const { name, index } of tables)
    if (index) connection.exec(`CREATE INDEX main.${name}_by_index ON ${name} (${index})`);
}

/** FS-13: this replica's rows contradict a hash, a checksum or a digest. */
export class CorruptFiles extends StateMachineError {
  constructor(finding: string) {
    super("STORAGE_DAMAGED", `this member's replica of the listed files is corrupt: ${finding}`);
  }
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
export const blockChecksum = (slot: number, bytes: Buffer): string =>
  crc32(bytes, slot).toString(16);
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
  patchedSince: `SELECT root, path FROM _nornic_files INDEXED BY _nornic_files_by_index
    WHERE log_index > ? AND instr(content, '"pieces":')`,
  hasChunk: "SELECT 1 FROM _nornic_file_chunks WHERE hash = ?",
  unusedChunk: "SELECT 1 FROM _nornic_file_chunks WHERE uses = 0 LIMIT 1",
  chunk: "SELECT bytes FROM _nornic_file_chunks JOIN _nornic_file_data USING (id) WHERE hash = ?",
  // The caller's content may be one that a later entry has replaced, and its chunks are then gone.
  lostChunk: `SELECT 1 FROM (SELECT ? AS wanted) WHERE NOT EXISTS
      (SELECT 1 FROM _nornic_file_chunks JOIN _nornic_file_data USING (id) WHERE hash = wanted)
    AND EXISTS (SELECT 1 FROM _nornic_files WHERE instr(content, wanted))`,
  source: "SELECT log_index FROM _nornic_file_sources WHERE source = ?",
  hashes: `SELECT iif(bytes IS NULL, hash, NULL) FROM _nornic_file_pieces
    WHERE id >= ${PIECE} AND id < ${PIECE} LIMIT 2`,
  hasPiece: `SELECT 1 FROM _nornic_file_pieces WHERE id = ${PIECE} AND hash = ?`,
  uncheckedBlock: `SELECT 1 FROM _nornic_file_pieces
    WHERE id >= ${PIECE} AND id < ${PIECE} AND hash IS NULL LIMIT 1`,
  pieces: `SELECT id & 0xffffffff, hash, bytes FROM _nornic_file_pieces
    WHERE id >= ${PIECE} AND id < ${PIECE} ORDER BY id`,
  newSlots: `SELECT id & 0xffffffff FROM _nornic_file_pieces
    INDEXED BY _nornic_file_pieces_by_index WHERE file = ? AND log_index > ?`,
} as const;

type Piece = [slot: number, hash: string | null, bytes: Buffer | null];

/** Reads the files of a replica. Every method throws `CorruptFiles` instead of a corrupt result. */
export class LoggedFiles {
  onCorruption = (_error: CorruptFiles): void => {};
  readonly #statement: (name: keyof typeof QUERIES) => Statement;
  #hasTables: boolean;
  /** Consecutive blocks are in one chunk, which is then read and hashed once. */
  #lastChunk: { readonly hash: string; readonly bytes: Buffer } | undefined;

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
    const content = json === null ? undefined : parseContent(json);
    if (content === null) this.#fail(`the row of ${nameOf(at)} is malformed`);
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

  /** The paths whose current version is a patched one, and newer than `index`. */
  patchedSince(index: number): FilePath[] {
    return this.#paths("patchedSince", index);
  }

  /** Whether it has a block without a checksum, which only the file's digest can verify. */
  hasUncheckedBlocks({ pieces }: FileContent): boolean {
    if (pieces === undefined) return false;
    return this.#select("uncheckedBlock", pieces.id, 0, pieces.id + 1, 0).length > 0;
  }

  /** Compares a whole file with its hashes or its digest. Yields after each chunk. */
  *verify(name: string, content: FileContent): Generator<void, void> {
    const check = new ContentCheck(content);
    let isSound = true;
    for (let number = 0; isSound && number < chunkCount(content.size); number += 1) {
      // `chunk` has compared the bytes of a whole version with their hash.
      isSound = content.pieces
        ? check.add(number, this.readChunk(content, number))
        : this.chunk(chunkAt(content, number)) !== undefined;
      yield;
    }
    if (!isSound || !check.isComplete) this.#fail(`${name} differs from its digest`);
  }

  hasChunk(hash: string): boolean {
    return this.#select("hasChunk", hash).length > 0;
  }

  hasUnusedChunks(): boolean {
    return this.#select("unusedChunk").length > 0;
  }

  /** The caller must not change the result. */
  chunk(hash: string | null | undefined): Buffer | undefined {
    if (!hash) return undefined;
    if (hash === this.#lastChunk?.hash) return this.#lastChunk.bytes;
    const bytes = this.#select<[Buffer]>("chunk", hash)[0]?.[0];
    if (bytes === undefined) {
      if (this.#select("lostChunk", hash).length > 0) this.#fail("a chunk is missing");
      return undefined;
    }
    if (!Buffer.isBuffer(bytes) || hashOf(bytes) !== hash)
      this.#fail("a chunk differs from its hash");
    this.#lastChunk = { hash, bytes };
    return bytes;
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
    for (const piece of this.#select<Piece>("pieces", id, first, id, first + SLOTS)) {
      const start = Math.max(piece[0] - first - 1, 0) * FILE_BLOCK_BYTES;
      this.#bytesOf(id, piece)?.copy(result, start);
    }
    return result;
  }

  /** Shorter than a block at the end of the file. */
  readBlock(content: FileContent, block: number): Buffer {
    const id = content.pieces?.id;
    const slot = slotOfBlock(block);
    const number = Math.floor(slot / SLOTS);
    const read = (at: number): Buffer | undefined => {
      const [piece] = id === undefined ? [] : this.#select<Piece>("pieces", id, at, id, at + 1);
      return piece && this.#bytesOf(id as number, piece);
    };
    const changed = read(slot);
    if (changed) return changed;
    const chunk = id === undefined ? this.chunk(chunkAt(content, number)) : read(number * SLOTS);
    const start = (block * FILE_BLOCK_BYTES) % FILE_CHUNK_BYTES;
    return chunk?.subarray(start, start + FILE_BLOCK_BYTES) ?? Buffer.alloc(0);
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

  #bytesOf(id: number, [slot, hash, bytes]: Piece): Buffer | undefined {
    if (bytes !== null) {
      if (Buffer.isBuffer(bytes) && (hash === null || hash === blockChecksum(slot, bytes)))
        return bytes;
      this.#fail("a block differs from its checksum");
    }
    const chunk = this.chunk(hash);
    if (chunk === undefined && this.#select("hasPiece", id, slot, hash).length > 0)
      this.#fail("a chunk is missing");
    return chunk;
  }

  #fail(finding: string): never {
    const error = new CorruptFiles(finding);
    this.onCorruption(error);
    throw error;
  }

  #paths(name: keyof typeof QUERIES, ...params: unknown[]): FilePath[] {
    return this.#select<[string, string]>(name, ...params).map(([root, path]) => ({ root, path }));
  }

  #select<Row>(name: keyof typeof QUERIES, ...params: unknown[]): Row[] {
    this.#hasTables ||= this.totals() !== NO_FILES;
    return this.#hasTables ? (this.#statement(name).raw().all(params) as Row[]) : [];
  }
}

/** @returns null if it is malformed */
function parseContent(json: string): FileContent | null {
  try {
    const content: FileContent = JSON.parse(json);
    const isValid =
      typeof content.data === "string" &&
      Number.isSafeInteger(content.size) &&
      (content.digest === undefined) === (content.pieces?.id === undefined) &&
      /^[0-9a-f]+$/.test(content.digest ?? "0");
    return isValid ? content : null;
  } catch {
    return null;
  }
}
