/** Stores the bytes of an application's files: chunks by their hash, and the pieces of patched files. */

import type { Connection, Statement } from "../file/connection.js";
import {
  type LoggedFiles,
  lazyStatements,
  PIECE,
  SLOTS,
  slotOfBlock,
} from "../file/file-tables.js";
import {
  chunksOf,
  FILE_BLOCK_BYTES,
  FILE_CHUNK_BYTES,
  type FileContent,
  type FilePatch,
  type FilesEntry,
} from "../format/files.js";

const END_SLOT = 2 ** 32 - 1;

const WRITES = {
  addData: "INSERT INTO _nornic_file_data (bytes) VALUES (?)",
  addChunk: "INSERT INTO _nornic_file_chunks VALUES (?, ?, 0)",
  use: "UPDATE _nornic_file_chunks SET uses = uses + ? WHERE hash = ?",
  dropChunk: "DELETE FROM _nornic_file_chunks WHERE hash = ? AND uses = 0 RETURNING id",
  sweep: "DELETE FROM _nornic_file_chunks WHERE uses = 0 RETURNING id",
  dropData: "DELETE FROM _nornic_file_data WHERE id = ?",
  putPiece: `INSERT INTO _nornic_file_pieces VALUES (${PIECE}, ?, ?, ?, ?)
    ON CONFLICT DO UPDATE SET log_index = excluded.log_index, bytes = excluded.bytes`,
  hashes: `SELECT hash FROM _nornic_file_pieces WHERE id >= ${PIECE} AND id < ${PIECE}`,
  dropPieces: `DELETE FROM _nornic_file_pieces WHERE id >= ${PIECE} AND id < ${PIECE}`,
} as const;

export type PatchedContent = FileContent & Required<Pick<FileContent, "pieces">>;

/** Hands out the bytes that follow an entry's JSON, in order. */
export function bytesFrom(bytes: Buffer): (length: number) => Buffer {
  let end = 0;
  return (length) => {
    end += length;
    return bytes.subarray(end - length, end);
  };
}

export class FileContents {
  readonly #files: LoggedFiles;
  readonly #statement: (name: keyof typeof WRITES) => Statement;
  /** A later change of the same entry may use them again, as a rename does. */
  #released: string[] = [];

  constructor(connection: Connection, files: LoggedFiles) {
    this.#files = files;
    this.#statement = lazyStatements(connection, WRITES);
  }

  addChunks(chunks: FilesEntry["chunks"], take: (length: number) => Buffer): void {
    for (const [hash, size] of chunks) {
      const bytes = take(size);
      if (bytes.length < size || this.#files.hasChunk(hash)) continue;
      const { lastInsertRowid } = this.#statement("addData").run(bytes);
      this.#statement("addChunk").run(hash, BigInt(lastInsertRowid));
    }
  }

  /** Moves the references from one whole or patched content to a whole one. */
  replace(before: FileContent | undefined, after: FileContent | undefined): void {
    const earlier = new Set(chunksOf(before));
    for (const hash of new Set(chunksOf(after))) if (!earlier.delete(hash)) this.#use(hash, 1);
    for (const hash of earlier) this.#use(hash, -1);
    if (before?.pieces) this.#dropPieces(before.pieces.id, 0, END_SLOT);
  }

  /** Gives a whole content one row for each chunk, so that a patch writes only what it changes. */
  split(before: FileContent | undefined, { id, baseIndex }: PatchedContent["pieces"]): void {
    for (const [number, hash] of chunksOf(before).entries())
      this.#putChunk(id, number, hash, baseIndex);
    this.replace(before, undefined);
  }

  patch(
    content: PatchedContent,
    { chunks, ranges }: FilePatch,
    take: (length: number) => Buffer,
    index: number,
  ): void {
    const { id } = content.pieces;
    this.#dropPieces(id, Math.ceil(content.size / FILE_CHUNK_BYTES) * SLOTS, END_SLOT);
    for (const [number, hash] of chunks) {
      this.#dropPieces(id, number * SLOTS, (number + 1) * SLOTS);
      this.#putChunk(id, number, hash, index);
    }
    let bytes: Buffer | undefined;
    for (const [at, [offset, length]] of ranges.entries()) {
      const block = Math.floor(offset / FILE_BLOCK_BYTES);
      const start = block * FILE_BLOCK_BYTES;
      bytes ??= Buffer.concat(
        [this.#files.readBlock(content, block)],
        Math.min(content.size - start, FILE_BLOCK_BYTES),
      );
      take(length).copy(bytes, offset - start);
      if (Math.floor((ranges[at + 1]?.[0] ?? -1) / FILE_BLOCK_BYTES) === block) continue;
      this.#statement("putPiece").run(id, slotOfBlock(block), id, index, null, bytes);
      bytes = undefined;
    }
  }

  /** @param sweeps - also those that were sent for a file, and never used */
  dropUnused(sweeps: boolean): void {
    const dropped = (name: "sweep" | "dropChunk", ...params: string[]): unknown[] =>
      this.#statement(name).pluck().all(params);
    const released = this.#released.splice(0);
    const ids = sweeps ? dropped("sweep") : released.flatMap((hash) => dropped("dropChunk", hash));
    for (const id of ids) this.#statement("dropData").run(id);
  }

  #putChunk(id: number, number: number, hash: string, index: number): void {
    this.#statement("putPiece").run(id, number * SLOTS, id, index, hash, null);
    this.#use(hash, 1);
  }

  /** Most patches drop none, and `RETURNING` would create a temporary table for each. */
  #dropPieces(id: number, from: number, to: number): void {
    const hashes = this.#statement("hashes").pluck().all(id, from, id, to);
    if (hashes.length > 0) this.#statement("dropPieces").run(id, from, id, to);
    for (const hash of hashes) if (typeof hash === "string") this.#use(hash, -1);
  }

  #use(hash: string, count: 1 | -1): void {
    this.#statement("use").run(count, hash);
    if (count < 0) this.#released.push(hash);
  }
}
