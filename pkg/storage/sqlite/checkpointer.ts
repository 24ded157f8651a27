import { statSync } from "node:fs";
import { dirname } from "node:path";
import { StateMachineError } from "../../replication/ports/index.ts";
import type { Cancel, Logger, Timers } from "../../runtime/index.ts";
import { freeBytes } from "../../runtime/node/volume.ts";
import type { Connection } from "./connection.ts";
import { isStorageFull, toStateMachineError } from "./sqlite-error.ts";

export interface CheckpointOptions {
  readonly path: string;
  readonly timers: Timers | undefined;
  readonly logger: Logger;
  /** Requests a checkpoint from another thread. Without it, the writer runs its own. */
  readonly requestCheckpoint?: (() => void) | undefined;
}

/** Size of the -wal file, in pages, that triggers a checkpoint. */
const WAL_PAGES_TARGET = 16_384;
/**
 * The size that triggers a checkpoint if at least `NEW_PAGES_SHARE` of the pages extend the store.
 * Waiting longer saves few writes then, and the writer must sync every page that was copied.
 */
const WAL_PAGES_GROWING = 4_096;
const NEW_PAGES_SHARE = 1 / 3;
/**
 * If at most this many -wal pages remain to be checkpointed, the writer does so itself instead of
 * using another thread. No write can then intervene, so the -wal file can be reset.
 */
const WAL_PAGES_SMALL = 2_048;
/** Size of the -wal file, in pages, at which the writer checkpoints even if that blocks writes. */
const WAL_PAGES_MAX = 262_144;
/**
 * Free disk space below which every batch is committed immediately and checkpoints are frequent.
 * The space needed by pending commits and checkpoints then stays well below the node's disk
 * reserve.
 */
const LOW_SPACE_BYTES = 256 * 1024 * 1024;
/**
 * Delay before a small -wal file is truncated while space is low, and before a truncation that a
 * reader or a lack of space prevented is retried.
 */
const TRUNCATE_DELAY_MS = 1_000;
/** How long `close` waits for other processes that are reading the file. */
const CLOSE_BUSY_TIMEOUT_MS = 1_000;
/** Free space that a checkpoint must leave, so that the node can still start. */
const CHECKPOINT_RESERVE_BYTES = 1024 * 1024;

/** The pages in the -wal file, and how many of them have been copied to the database. */
interface WalStatus {
  readonly log: number;
  readonly checkpointed: number;
}

/** Bounds the size of the writer's -wal file, and tracks whether disk space is low. */
export class Checkpointer {
  readonly #connection: Connection;
  readonly #options: CheckpointOptions;
  readonly #onFailure: (error: unknown) => void;
  readonly #walStatus;
  #isLowOnSpace: boolean;
  #isShrinking = false;
  #cancelTruncate: Cancel | undefined;

  /** @param onFailure - receives the error of a checkpoint that ran in the background */
  constructor(
    connection: Connection,
    options: CheckpointOptions,
    onFailure: (error: unknown) => void,
  ) {
    this.#connection = connection;
    this.#options = options;
    this.#onFailure = onFailure;
    this.#walStatus = connection.prepare("PRAGMA wal_checkpoint(NOOP)");
    this.#isLowOnSpace = this.#freeBytes() < LOW_SPACE_BYTES;
  }

  get isLowOnSpace(): boolean {
    return this.#isLowOnSpace;
  }

  /** Checkpoints the -wal file if it is large enough. Call between transactions. */
  runIfDue(): void {
    this.#tolerateFullDisk(() => {
      this.#isLowOnSpace = this.#freeBytes() < LOW_SPACE_BYTES;
      if (this.#isShrinking) this.#truncate();
      const now = this.#walStatus.get() as WalStatus;
      if (this.#isLowOnSpace) {
        if (now.log >= WAL_PAGES_SMALL) this.#truncate();
        else if (now.log > 0) this.#truncateLater();
        return;
      }
      if (!this.#isDue(now)) return;
      const rest = now.log - now.checkpointed;
      const request = this.#options.requestCheckpoint;
      if (request !== undefined && rest > WAL_PAGES_SMALL && now.log < WAL_PAGES_MAX) request();
      else this.#connection.pragma("wal_checkpoint(PASSIVE)");
    });
  }

  /**
   * Call after a transaction was rolled back for lack of space. Its pages still occupy the -wal
   * file, and a replay of its entries in one transaction would fail again.
   */
  onDiskFull(): void {
    this.#isLowOnSpace = true;
    this.#tolerateFullDisk(() => this.#truncate());
  }

  /** Truncates both files now, or as soon as no reader needs their old pages. */
  shrinkFiles(): void {
    this.#isShrinking = true;
    this.#tolerateFullDisk(() => this.#truncate());
  }

  /**
   * The last checkpoint before the connection closes.
   * @returns whether the -wal file is empty
   * @throws StateMachineError if it is not, and `mustBeEmpty` is set
   */
  runFinal(mustBeEmpty: boolean): boolean {
    const { path } = this.#options;
    if (this.#hasSpaceForCheckpoint()) {
      if (this.#tryTruncate(CLOSE_BUSY_TIMEOUT_MS)) return true;
      if (!mustBeEmpty) return false;
      const message = `${path} cannot be replaced: another program is reading it; close that program`;
      throw new StateMachineError("STORAGE_FAILED", message);
    }
    if (mustBeEmpty)
      throw new StateMachineError("STORAGE_FULL", `not enough disk space to checkpoint ${path}`);
    return false;
  }

  close(): void {
    this.#cancelTruncate?.();
    this.#cancelTruncate = undefined;
  }

  #isDue({ log, checkpointed }: WalStatus): boolean {
    if (log < WAL_PAGES_GROWING) return false;
    if (log >= WAL_PAGES_TARGET || checkpointed > 0) return true;
    return this.#growthBytes() >= NEW_PAGES_SHARE * log * this.#pragma("page_size");
  }

  /** A full disk is not an error for a checkpoint: committed data stays in the -wal file. */
  #tolerateFullDisk(checkpoint: () => void): void {
    try {
      checkpoint();
    } catch (error) {
      const failure = toStateMachineError(error, this.#options.path);
      if (!isStorageFull(failure)) throw failure;
      const text = "[storage] The disk is full: the -wal file was not checkpointed";
      this.#options.logger.log("warn", "checkpoint_failed", text, { reason: failure.message });
    }
  }

  /** Returns the space of the -wal file to the file system, without waiting for readers. */
  #truncate(): void {
    this.close();
    const isPossible = !this.#connection.inTransaction && this.#hasSpaceForCheckpoint();
    if (!isPossible || !this.#tryTruncate(0)) this.#truncateLater();
    else this.#isShrinking = false;
  }

  /** Uses a timer, because no further commit may come while the node refuses writes. */
  #truncateLater(): void {
    this.#cancelTruncate ??= this.#options.timers?.after(TRUNCATE_DELAY_MS, () => {
      this.#cancelTruncate = undefined;
      try {
        if (this.#isLowOnSpace || this.#isShrinking) this.#tolerateFullDisk(() => this.#truncate());
      } catch (error) {
        this.#onFailure(error);
      }
    });
  }

  /** @returns false if a reader still used the -wal file after `waitMs` */
  #tryTruncate(waitMs: number): boolean {
    const busyTimeoutMs = this.#pragma("busy_timeout");
    this.#connection.pragma(`busy_timeout = ${waitMs}`);
    try {
      const [result] = this.#connection.pragma("wal_checkpoint(TRUNCATE)") as [{ busy: number }];
      return result.busy === 0;
    } finally {
      this.#connection.pragma(`busy_timeout = ${busyTimeoutMs}`);
    }
  }

  /** Whether the disk has enough free space for the database to grow by a checkpoint. */
  #hasSpaceForCheckpoint(): boolean {
    const growth = this.#growthBytes();
    return growth === 0 || growth + CHECKPOINT_RESERVE_BYTES <= this.#freeBytes();
  }

  /** By how much a checkpoint would extend the database file. */
  #growthBytes(): number {
    const sizeBytes = this.#pragma("page_count") * this.#pragma("page_size");
    return Math.max(0, sizeBytes - statSync(this.#options.path).size);
  }

  #freeBytes(): number {
    return freeBytes(dirname(this.#options.path));
  }

  #pragma(name: "busy_timeout" | "page_count" | "page_size"): number {
    return this.#connection.pragma(name, { simple: true }) as number;
  }
}
