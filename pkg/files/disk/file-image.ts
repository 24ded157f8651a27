/** The content of a file as the log has it: for a database, with its WAL file applied. */

import { closeSync, fstatSync, readlinkSync, type Stats } from "node:fs";
import { ContentCheck, chunkCount } from "../../sqlite/format/file-digest.ts";
import { FILE_CHUNK_BYTES, type FileContent } from "../../sqlite/format/files.ts";
import { ChangedMeanwhile, isPaged, openToRead, type Pause, readAt } from "./read-disk.ts";
import { sizeWithoutSuperJournal } from "./super-journal.ts";
import { type WalCursor, WalFile, type WalPages } from "./wal-file.ts";

export class FileImage {
  readonly stats: Stats;
  readonly #descriptor: number;
  #wal: WalFile | undefined;
  #index: WalPages<number> | undefined;
  #journalSize: number | undefined;

  private constructor(descriptor: number) {
    this.#descriptor = descriptor;
    this.stats = fstatSync(descriptor);
  }

  /** @throws ChangedMeanwhile if it is no regular file */
  static async use<T>(file: string, work: (image: FileImage) => Promise<T>): Promise<T> {
    const image = new FileImage(openToRead(file));
    try {
      if (!image.stats.isFile()) throw new ChangedMeanwhile();
      image.#wal = isPaged(image.stats) ? WalFile.open(file) : undefined;
      return await work(image);
    } finally {
      image.#wal?.close();
      closeSync(image.#descriptor);
    }
  }

  get size(): number {
    return this.#pages()?.size ?? this.#journalSize ?? this.stats.size;
  }

  /** Call for a rollback journal. @returns whether it is inside a commit of several databases */
  omitSuperJournal(): boolean {
    const read = (at: number, length: number): Buffer => readAt(this.#descriptor, at, length);
    this.#journalSize = sizeWithoutSuperJournal(this.stats.size, read);
    return this.#journalSize !== undefined;
  }

  /** From which `follow` completes what `read` has given, also if the database has changed meanwhile. */
  get cursor(): WalCursor | undefined {
    return this.#pages()?.cursor;
  }

  /** Then `read` may have given frames of another generation. */
  get hasRestarted(): boolean {
    return this.#wal?.hasRestarted === true;
  }

  /** @throws ChangedMeanwhile if the file has shrunk */
  read(number: number, size = this.size): Buffer {
    const start = number * FILE_CHUNK_BYTES;
    const length = Math.min(FILE_CHUNK_BYTES, size - start);
    const bytes = readAt(this.#descriptor, start, length);
    const index = this.#pages();
    if (index === undefined && bytes.length < length) throw new ChangedMeanwhile();
    if (index === undefined) return bytes;
    const result = Buffer.concat([bytes], length);
    for (let at = 0; at < length; at += index.cursor.generation.pageSize) {
      const frame = index.pages.get(start + at);
      if (frame !== undefined) this.#wal?.readPage(frame).copy(result, at);
    }
    return result;
  }

  /** See `WalFile.follow`. */
  follow(cursor: WalCursor, size: number, bytesMax: number): WalPages<Buffer> | undefined {
    const readDatabase = (at: number, length: number): Buffer =>
      readAt(this.#descriptor, at, length);
    return this.#wal?.follow({ cursor, size }, bytesMax, readDatabase);
  }

  /** Whether its first `content.size` bytes are that content. */
  async beginsWith(content: FileContent, pause: Pause): Promise<boolean> {
    if (this.size < content.size) return false;
    const check = new ContentCheck(content);
    for (let number = 0; number < chunkCount(content.size); number += 1) {
      if (number > 0) await pause();
      if (!check.add(number, this.read(number, content.size))) return false;
    }
    return check.isComplete;
  }

  #pages(): WalPages<number> | undefined {
    if (this.#index === undefined && this.#wal?.isOpaque === false)
      this.#index = this.#wal.index(this.stats.size);
    else if (this.#index === undefined) {
      this.#wal?.close();
      this.#wal = undefined;
    }
    return this.#index;
  }
}

/** A file's content still lacks its `data`. */
export function describe(file: string, stats: Stats): FileContent {
  const none = { mode: 0, mtimeMs: 0, size: 0, data: "" };
  const mode = stats.mode & 0o777;
  // Every member must be able to write in a directory.
  if (stats.isDirectory()) return { kind: "directory", ...none, mode: mode | 0o700 };
  if (stats.isSymbolicLink()) return { kind: "link", ...none, data: readlinkSync(file) };
  return { kind: "file", mode, mtimeMs: Math.round(stats.mtimeMs), size: stats.size, data: "" };
}
