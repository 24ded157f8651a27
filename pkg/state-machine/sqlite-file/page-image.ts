/**
 * Reads a live SQLite database as the file that a checkpoint would produce. The offsets are those
 * of SQLite's documented file format.
 */

import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { StateMachineError } from "../../replication/ports/index.ts";
import { fileBytes, numericPragma, type SqliteConnection } from "./file-size.ts";

const WAL_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
/** Two bytes of the database header: 2 in WAL mode, otherwise 1. */
const JOURNAL_MODE_OFFSET = 18;
const FREELIST_OFFSET = 32;
const PIN_ATTEMPTS_MAX = 10_000;
const FRAMES_PER_STEP = 1_024;

interface WalStatus {
  readonly busy: number;
  /** The number of committed frames. */
  readonly log: number;
  readonly checkpointed: number;
}

/** Bytes beyond the end of the file are zero. */
export function readAt(descriptor: number, offset: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  for (let done = 0; done < length;) {
    const count = readSync(descriptor, bytes, done, length - done, offset + done);
    if (count === 0) break;
    done += count;
  }
  return bytes;
}

/**
 * The pages of one read transaction. While it is open, a checkpoint writes to the main file only
 * pages that this image takes from the -wal file, and SQLite does not reuse their frames.
 */
export class PageImage<Connection extends SqliteConnection> {
  readonly connection: Connection;
  readonly sizeBytes: number;
  readonly #main: number;
  readonly #wal: number | undefined;
  readonly #status: WalStatus;
  readonly #pageBytes: number;
  /** The offset in the -wal file of each page whose version in the main file may be outdated. */
  readonly #walOffsets = new Map<number, number>();
  /** One bit per page. */
  readonly #free: Uint8Array;

  /** @param main - a descriptor of the file at `path` */
  constructor(path: string, main: number, connect: () => Connection) {
    this.#main = main;
    this.connection = connect();
    let observer: Connection | undefined;
    try {
      observer = connect();
      // The first read opens the -wal file.
      fileBytes(observer);
      this.#wal = existsSync(`${path}-wal`) ? openSync(`${path}-wal`, "r") : undefined;
      this.#status = this.#begin(observer);
      this.sizeBytes = fileBytes(this.connection);
      this.#pageBytes = numericPragma(this.connection, "page_size");
      this.#free = new Uint8Array(Math.floor(this.sizeBytes / this.#pageBytes / 8) + 1);
    } catch (error) {
      this.close();
      throw error;
    } finally {
      observer?.close();
    }
  }

  /**
   * SQLite does not report the frames that a transaction sees. They are known if the -wal file is
   * the same before and after the transaction begins. Its header changes when it restarts.
   */
  #begin(observer: Connection): WalStatus {
    const header = (): string =>
      this.#wal === undefined ? "" : readAt(this.#wal, 0, WAL_HEADER_BYTES).toString("hex");
    const status = (): WalStatus => (observer.pragma("wal_checkpoint(NOOP)") as [WalStatus])[0];
    for (let attempt = 0; attempt < PIN_ATTEMPTS_MAX; attempt += 1) {
      const headerBefore = header();
      const before = status();
      this.connection.exec("BEGIN; PRAGMA schema_version");
      const after = status();
      const isSame = before.log === after.log && before.checkpointed === after.checkpointed;
      if (isSame && !before.busy && !after.busy && header() === headerBefore) return before;
      this.connection.exec("ROLLBACK");
    }
    throw new StateMachineError("STORAGE_FAILED", "the database is too busy for a snapshot; retry");
  }

  /** Locates the pages, in short steps. Run it before `read`, on a file whose structure is valid. */
  *prepare(): Generator<void> {
    for (let frame = this.#status.checkpointed; frame < this.#status.log; frame += 1) {
      const offset = WAL_HEADER_BYTES + frame * (FRAME_HEADER_BYTES + this.#pageBytes);
      const page = readAt(this.#wal as number, offset, 4).readUInt32BE();
      this.#walOffsets.set(page, offset + FRAME_HEADER_BYTES);
      if ((frame + 1) % FRAMES_PER_STEP === 0) yield;
    }
    const readPage = (page: number): Buffer =>
      this.read((page - 1) * this.#pageBytes, this.#pageBytes);
    for (let next = readPage(1).readUInt32BE(FREELIST_OFFSET); next !== 0;) {
      const trunk = readPage(next);
      for (let leaf = 0; leaf < trunk.readUInt32BE(4); leaf += 1) {
        const page = trunk.readUInt32BE(8 + 4 * leaf);
        this.#free[page >>> 3]! |= 1 << (page & 7);
      }
      next = trunk.readUInt32BE(0);
      yield;
    }
  }

  /** Reads whole pages. Free ones are zeroed, so that they compress and omit their deleted rows. */
  read(offset: number, length: number): Buffer {
    const pageBytes = this.#pageBytes;
    const bytes = readAt(this.#main, offset, length);
    for (let at = 0; at < length; at += pageBytes) {
      const page = (offset + at) / pageBytes + 1;
      const inWal = this.#walOffsets.get(page);
      if (this.#free[page >>> 3]! & (1 << (page & 7))) bytes.fill(0, at, at + pageBytes);
      else if (inWal !== undefined) bytes.set(readAt(this.#wal as number, inWal, pageBytes), at);
    }
    if (offset === 0) bytes.fill(1, JOURNAL_MODE_OFFSET, JOURNAL_MODE_OFFSET + 2);
    return bytes;
  }

  close(): void {
    this.connection.close();
    if (this.#wal !== undefined) closeSync(this.#wal);
  }
}
