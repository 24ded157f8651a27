import type { Connection, Statement } from "../file/connection.js";
import { createFileTables, LoggedFiles } from "../file/file-tables.js";
import type { Metadata } from "../file/metadata.js";
import {
  chunksOf,
  type FileChange,
  type FileContent,
  type FilesEntry,
  NO_FILES,
} from "../format/files.js";

/** These limits decide the content of the tables, so they are formats. */
const DELETIONS_KEPT = 20_000;
const SOURCES_KEPT = 10_000;

const WRITES = {
  addData: "INSERT INTO _nornic_file_data (bytes) VALUES (?)",
  addChunk: "INSERT INTO _nornic_file_chunks VALUES (?, ?, 0)",
  use: "UPDATE _nornic_file_chunks SET uses = uses + ? WHERE hash = ?",
  dropChunk: "DELETE FROM _nornic_file_chunks WHERE hash = ? AND uses = 0 RETURNING id",
  sweep: "DELETE FROM _nornic_file_chunks WHERE uses = 0 RETURNING id",
  dropData: "DELETE FROM _nornic_file_data WHERE id = ?",
  put: "REPLACE INTO _nornic_files VALUES (?, ?, ?, ?, ?)",
  prune: `DELETE FROM _nornic_files WHERE (root, path) IN (SELECT root, path FROM _nornic_files
    WHERE content IS NULL ORDER BY log_index, root, path LIMIT ?) RETURNING log_index`,
  updateSource: "UPDATE _nornic_file_sources SET log_index = ? WHERE source = ?",
  addSource: "INSERT INTO _nornic_file_sources VALUES (?, ?)",
  pruneSources: `DELETE FROM _nornic_file_sources WHERE source IN (SELECT source
    FROM _nornic_file_sources ORDER BY log_index DESC LIMIT -1 OFFSET ${SOURCES_KEPT})`,
} as const;

/** Applies the entries of an application's files, in the open transaction. */
export class FileWriter {
  readonly #connection: Connection;
  readonly #metadata: Metadata;
  readonly #files: LoggedFiles;
  readonly #statements = new Map<keyof typeof WRITES, Statement>();

  constructor(connection: Connection, metadata: Metadata) {
    this.#connection = connection;
    this.#metadata = metadata;
    this.#files = new LoggedFiles(connection, true);
  }

  /** @returns for each change, the index at which it has taken effect, or 0 if it was refused */
  apply(entry: FilesEntry, bytes: Buffer | undefined, index: number): number[] {
    if (this.#metadata.files === undefined) createFileTables(this.#connection);
    this.#metadata.files ??= NO_FILES;
    // An export copies free pages too, and must not contain a deleted file.
    this.#connection.pragma("main.secure_delete = ON");
    try {
      this.#addChunks(entry, bytes ?? Buffer.alloc(0));
      const released: string[] = [];
      const results = entry.changes.map((one) => this.#change(entry, one, index, released));
      const unused = entry.sweeps
        ? this.#ids("sweep")
        : released.flatMap((hash) => this.#ids("dropChunk", hash));
      for (const id of unused) this.#statement("dropData").run(id);
      if (results.includes(index) || entry.seeded) this.#finish(entry, index);
      return results;
    } finally {
      this.#connection.pragma("main.secure_delete = OFF");
    }
  }

  #addChunks({ chunks }: FilesEntry, bytes: Buffer): void {
    let end = 0;
    for (const [hash, size] of chunks) {
      end += size;
      if (end > bytes.length || this.#files.hasChunk(hash)) continue;
      const { lastInsertRowid } = this.#statement("addData").run(bytes.subarray(end - size, end));
      this.#statement("addChunk").run(hash, BigInt(lastInsertRowid));
    }
  }

  #change(entry: FilesEntry, change: FileChange, index: number, released: string[]): number {
    const { root, path, base, content } = change;
    const before = this.#files.get(change);
    const json = content && JSON.stringify(content);
    if ((before?.index ?? 0) !== base) {
      const isRepeated =
        before?.source === entry.source && JSON.stringify(before.content) === (json ?? undefined);
      return isRepeated ? before.index : 0;
    }
    const chunks = chunksOf(content);
    if (!chunks.every((hash) => this.#files.hasChunk(hash))) return 0;
    const kept = new Set(chunks);
    const earlier = new Set(chunksOf(before?.content));
    for (const hash of kept) if (!earlier.delete(hash)) this.#statement("use").run(1, hash);
    for (const hash of earlier) {
      this.#statement("use").run(-1, hash);
      released.push(hash);
    }
    this.#statement("put").run(root, path, index, entry.source, json);
    if (before !== undefined) this.#count(before.content, -1);
    this.#count(content ?? undefined, 1);
    return index;
  }

  #count(content: FileContent | undefined, sign: 1 | -1): void {
    const totals = this.#metadata.files ?? NO_FILES;
    this.#metadata.files = {
      ...totals,
      count: totals.count + (content === undefined || content.kind === "directory" ? 0 : sign),
      bytes: totals.bytes + sign * (content?.size ?? 0),
      deletions: totals.deletions + (content === undefined ? sign : 0),
    };
  }

  #finish({ source, seeded = [] }: FilesEntry, index: number): void {
    if (this.#statement("updateSource").run(index, source).changes === 0) {
      this.#statement("addSource").run(source, index);
      this.#statement("pruneSources").run();
    }
    const totals = this.#metadata.files ?? NO_FILES;
    const excess = totals.deletions - DELETIONS_KEPT;
    // Pruning reads the whole table, so it takes half of the deletions at once.
    const pruned = excess > 0 ? this.#ids("prune", excess + DELETIONS_KEPT / 2) : [];
    this.#metadata.files = {
      ...totals,
      index,
      roots: [...new Set([...totals.roots, ...seeded])],
      deletions: totals.deletions - pruned.length,
      prunedIndex: pruned.reduce((a, b) => Math.max(a, b), totals.prunedIndex),
    };
  }

  #ids(name: keyof typeof WRITES, ...params: unknown[]): number[] {
    return this.#statement(name).pluck().all(params) as number[];
  }

  #statement(name: keyof typeof WRITES): Statement {
    const statement = this.#statements.get(name) ?? this.#connection.prepare(WRITES[name]);
    this.#statements.set(name, statement);
    return statement;
  }
}
