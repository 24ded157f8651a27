/** Stores the bytes of an application's files: chunks by their hash, and the pieces of patched files. */

import type { Connection, Statement } from "../file/connection.ts";
import {
  blockChecksum,
  type LoggedFiles,
  lazyStatements,
  PIECE,
  SLOTS,
  slotOfBlock,
} from "../file/file-tables.ts";
import { chunkCount, sumOf } from "../format/file-digest.ts";
import {
  chunksOf,
  FILE_BLOCK_BYTES,
  FILE_CHUNK_BYTES,
  type FileContent,
  type FilePatch,
  type FilesEntry,
} from "../format/files.ts";

const END_SLOT = 2 ** 32 - 1;
/** To hash more would stall the apply. Such a patch is left to the hashes of its chunks, and the scrub. */
const CHECKED_CHUNKS_MAX = 64;

const WRITES = {
  addData: "INSERT INTO _nornic_file_data (bytes) VALUES (?)",
  addChunk: "INSERT INTO _nornic_file_chunks VALUES (?, ?, 0)",
  use: "UPDATE _nornic_file_chunks SET uses = uses + ? WHERE hash = ?",
  dropChunk: "DELETE FROM _nornic_file_chunks WHERE hash = ? AND uses = 0 RETURNING id",
  sweep: "DELETE FROM _nornic_file_chunks WHERE uses = 0 RETURNING id",
  dropData: "DELETE FROM _nornic_file_data WHERE id = ?",
  putPiece: `INSERT INTO _nornic_file_pieces VALUES (${PIECE}, ?, ?, ?, ?)
    ON CONFLICT DO UPDATE
    SET log_index = excluded.log_index, hash = excluded.hash, bytes = excluded.bytes`,
  hashes: `SELECT iif(bytes IS NULL, hash, NULL) FROM _nornic_file_pieces
    WHERE id >= ${PIECE} AND id < ${PIECE}`,
  dropPieces: `DELETE FROM _nornic_file_pieces WHERE id >= ${PIECE} AND id < ${PIECE}`,
} as const;

export type PatchedContent = FileContent & Required<Pick<FileContent, "pieces">>;

interface Patching {
  readonly name: string;
  readonly before: FileContent | undefined;
  readonly content: PatchedContent;
  readonly patch: FilePatch;
  readonly index: number;
  readonly hasChecksums: boolean;
}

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

  /**
   * FS-13: derives the new digest from the former one and the blocks that change, as the sender did.
   * @throws CorruptFiles
   */
  patch(patching: Patching, take: (length: number) => Buffer): void {
    const { name, content, patch, index, hasChecksums } = patching;
    const { chunks, ranges } = patch;
    const { id } = content.pieces;
    let digest = this.#digestWithChunks(patching);
    this.#dropPieces(id, chunkCount(content.size) * SLOTS, END_SLOT);
    for (const [number, hash] of chunks) {
      this.#dropPieces(id, number * SLOTS, (number + 1) * SLOTS);
      this.#putChunk(id, number, hash, index);
    }
    let old: Buffer | undefined;
    let bytes: Buffer | undefined;
    for (const [at, [offset, length]] of ranges.entries()) {
      const block = Math.floor(offset / FILE_BLOCK_BYTES);
      const start = block * FILE_BLOCK_BYTES;
      old ??= this.#files.readBlock(content, block);
      bytes ??= Buffer.concat([old], Math.min(content.size - start, FILE_BLOCK_BYTES));
      take(length).copy(bytes, offset - start);
      if (Math.floor((ranges[at + 1]?.[0] ?? -1) / FILE_BLOCK_BYTES) === block) continue;
      const slot = slotOfBlock(block);
      const checksum = hasChecksums ? blockChecksum(slot, bytes) : null;
      this.#statement("putPiece").run(id, slot, id, index, checksum, bytes);
      if (digest !== undefined) digest ^= sumOf(old, start) ^ sumOf(bytes, start);
      old = undefined;
      bytes = undefined;
    }
    const derived = digest?.toString(16);
    // The entry is at fault if the rows have the derived digest. No snapshot would correct that, and
    // a failure would stop every replica, and every replay of the log, at this entry.
    if (derived !== undefined && derived !== content.digest)
      this.#files.verify(name, { ...content, digest: derived }).toArray();
  }

  /**
   * The digest after the chunks of a patch, and before its ranges.
   * @returns undefined after a whole version, which has no digest, and only chunks that are hashed
   *   as they are read
   */
  #digestWithChunks({ before, content, patch }: Patching): bigint | undefined {
    if (before?.digest === undefined) return undefined;
    const count = chunkCount(before.size);
    const removed = patch.chunks.map(([number]) => number).filter((number) => number < count);
    for (let number = chunkCount(content.size); number < count; number += 1) removed.push(number);
    if (Math.max(removed.length, patch.chunks.length) > CHECKED_CHUNKS_MAX) return undefined;
    let digest = BigInt(`0x${before.digest}`);
    for (const number of removed)
      digest ^= sumOf(this.#files.readChunk(before, number), number * FILE_CHUNK_BYTES);
    for (const [number, hash] of patch.chunks)
      digest ^= sumOf(this.#files.chunk(hash) ?? Buffer.alloc(0), number * FILE_CHUNK_BYTES);
    return digest;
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
