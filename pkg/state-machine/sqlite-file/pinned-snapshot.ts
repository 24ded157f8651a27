import { closeSync, openSync, rmSync, writeFileSync } from "node:fs";
import type { Position } from "../../base/index.ts";
import { type Reservation, reserveSpace } from "../../replication/ports/disk-space.ts";
import { type SnapshotReader, StateMachineError } from "../../replication/ports/index.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { nextTurn } from "../../runtime/node/time.ts";
import type { SqliteConnection } from "./file-size.ts";
import { type PageImage, readAt } from "./page-image.ts";

/** A multiple of every page size. */
const CHUNK_BYTES = 1024 * 1024;

const fileSystem = nodeFileSystem();

/** A snapshot that is read from the live database, or from a temporary file after `spill`. */
export class PinnedSnapshot<Connection extends SqliteConnection> {
  /** In the snapshot's read transaction. */
  readonly connection: Connection;
  readonly #directory: string;
  readonly #sizeBytes: number;
  readonly #onUnpinned: () => void;
  readonly #abort = new AbortController();
  #image: PageImage<Connection> | undefined;
  #verifying: Promise<unknown> | undefined;
  #isReadable = false;
  #offset = 0;
  #spilling: Promise<void> | undefined;
  #spilled: { readonly descriptor: number; readonly from: number } | undefined;

  constructor(image: PageImage<Connection>, directory: string, onUnpinned: () => void) {
    this.connection = image.connection;
    this.#sizeBytes = image.sizeBytes;
    this.#directory = directory;
    this.#image = image;
    this.#onUnpinned = onUnpinned;
  }

  get unreadBytes(): number {
    return this.#sizeBytes - this.#offset;
  }

  /** @param verify - rejects if the database is corrupt, and ends early on the signal */
  async open(
    position: Position,
    verify: (signal: AbortSignal) => Promise<void>,
  ): Promise<SnapshotReader> {
    const { signal } = this.#abort;
    try {
      this.#verifying = verify(signal);
      await this.#verifying;
      signal.throwIfAborted();
      for (const _ of this.#image?.prepare() ?? []) {
        await nextTurn();
        signal.throwIfAborted();
      }
    } catch (error) {
      await this.close(error);
      throw signal.reason;
    }
    this.#isReadable = true;
    const sizeBytes = this.#sizeBytes;
    return { position, sizeBytes, chunks: () => this.#chunks(), close: () => this.close() };
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    if (this.#offset > 0) throw new Error("a snapshot can be read only once");
    while (this.unreadBytes > 0) {
      await nextTurn();
      const chunk = this.#read(this.#offset);
      this.#offset += chunk.length;
      // The sender keeps its reader open until the receiver has installed the snapshot.
      if (this.unreadBytes === 0) await this.close();
      yield chunk;
    }
  }

  #read(offset: number): Buffer {
    this.#abort.signal.throwIfAborted();
    const length = Math.min(CHUNK_BYTES, this.#sizeBytes - offset);
    const spilled = this.#spilled;
    if (spilled !== undefined) return readAt(spilled.descriptor, offset - spilled.from, length);
    return (this.#image as PageImage<Connection>).read(offset, length);
  }

  /**
   * Moves the unread part to a temporary file and ends the read transaction. Does nothing if the
   * file would take more than half of the space above the reserve. Never rejects.
   */
  async spill(path: string, reserveBytes: number): Promise<void> {
    if (!this.#isReadable || this.#image === undefined) return;
    this.#spilling ??= this.#copyUnread(path, reserveBytes).finally(() => {
      this.#spilling = undefined;
    });
    await this.#spilling;
  }

  async #copyUnread(path: string, reserveBytes: number): Promise<void> {
    const from = this.#offset;
    const bytes = this.unreadBytes;
    let reservation: Reservation | undefined;
    let descriptor: number | undefined;
    try {
      const request = { task: "the snapshot", directory: this.#directory, bytes };
      reservation = reserveSpace(fileSystem, { ...request, reserveBytes: reserveBytes + bytes });
      descriptor = openSync(path, "wx+", 0o600);
      // Without a name, the file cannot outlive the process.
      rmSync(path);
      for (let offset = from; offset < this.#sizeBytes; offset += CHUNK_BYTES) {
        await nextTurn();
        writeFileSync(descriptor, this.#read(offset));
        reservation.use(CHUNK_BYTES);
      }
      this.#spilled = { descriptor, from };
      this.#closeImage();
      this.#onUnpinned();
    } catch {
      // The snapshot continues from the live database.
      if (descriptor !== undefined && this.#spilled === undefined) closeSync(descriptor);
    } finally {
      reservation?.release();
    }
  }

  /** Further reads fail with `reason`. Resolves when no connection of the snapshot is open. */
  async close(
    reason: unknown = new StateMachineError("STORAGE_FAILED", "the snapshot is closed"),
  ): Promise<void> {
    this.#abort.abort(reason);
    this.#closeImage();
    if (this.#spilled !== undefined) closeSync(this.#spilled.descriptor);
    this.#spilled = undefined;
    if (this.#verifying !== undefined) await this.#verifying.catch(() => {});
    this.#onUnpinned();
  }

  #closeImage(): void {
    this.#image?.close();
    this.#image = undefined;
  }
}
