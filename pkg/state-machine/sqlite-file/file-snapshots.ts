import { closeSync, fstatSync, openSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { DEFAULT_LIMITS } from "../../replication/limits.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { freeBytes } from "../../runtime/node/volume.ts";
import { delay, type Timers } from "../../runtime/time.ts";
import type { SqliteConnection } from "./file-size.ts";
import { PageImage } from "./page-image.ts";
import { PinnedSnapshot } from "./pinned-snapshot.ts";

const MIB = 1024 * 1024;
/** Writes are slowed to the rate at which the spare disk space would last this long. */
const HORIZON_MS = 60_000;
const PAUSE_MS_MIN = 5;
const PAUSE_MS_MAX = 500;
/** A snapshot fails this far above the disk reserve, so that no write is refused because of it. */
const MARGIN_BYTES = 4 * MIB;
/** Less growth of the -wal file is no reason to spill or to fail. */
const GROWTH_BYTES_MIN = MIB;
/** Beyond this growth, the -wal file slows reads down. */
const GROWTH_BYTES_MAX = 256 * MIB;
/** The most that a shutdown or a restore waits to copy for an open snapshot. */
const DETACH_BYTES_MAX = 256 * MIB;

export interface FileSnapshotsDeps<Connection> {
  readonly path: string;
  /** Opens a read-only connection. */
  connect(): Connection;
  /** An unused name beside the database. */
  temporaryPath(): string;
  readonly reserveBytes?: number | undefined;
  /** Without timers, writes are not slowed. */
  readonly timers?: Timers | undefined;
  /** Called when the last snapshot has released a -wal file that grew meanwhile. */
  readonly onWalReleased?: (() => void) | undefined;
}

/**
 * SX-18: the snapshots of a SQLite file, which are streamed without a copy. Their cost is the -wal
 * file, which cannot restart while one is pinned.
 */
export class FileSnapshots<Connection extends SqliteConnection> {
  readonly #deps: FileSnapshotsDeps<Connection>;
  readonly #reserveBytes: number;
  /** Each pinned snapshot, with the size of the -wal file when it began. */
  readonly #pinned = new Map<PinnedSnapshot<Connection>, number>();
  /** Outlives the snapshots: closing a descriptor drops the process's POSIX locks on its file. */
  #descriptor: number | undefined;
  #walBytes = 0;
  #resumeAtMs = 0;
  #pause: Promise<unknown> | undefined;

  constructor(deps: FileSnapshotsDeps<Connection>) {
    this.#deps = deps;
    this.#reserveBytes = deps.reserveBytes ?? DEFAULT_LIMITS.freeBytesMin;
  }

  get isPinned(): boolean {
    return this.#pinned.size > 0;
  }

  /** Pins the committed state. The caller must open or close the result. */
  pin(): PinnedSnapshot<Connection> {
    const { path, connect, onWalReleased } = this.#deps;
    this.#descriptor ??= openSync(path, "r");
    const walBytes = this.#measureWal();
    const image = new PageImage(path, this.#descriptor, connect);
    const snapshot = new PinnedSnapshot(image, dirname(path), () => {
      if (!this.#pinned.delete(snapshot) || this.isPinned) return;
      // Windows has no such locks, and cannot replace an open file.
      if (process.platform === "win32") this.closeFile();
      if (this.#walBytes > walBytes) onWalReleased?.();
    });
    this.#walBytes = walBytes;
    this.#pinned.set(snapshot, walBytes);
    return snapshot;
  }

  /**
   * SX-19: pass the results of each batch through this. It delays them, in order, while the -wal
   * file grows too fast. Writes then form larger batches, which rewrite fewer pages.
   */
  pace<T>(results: T): T | Promise<T> {
    const { timers } = this.#deps;
    const pauseMs = this.isPinned ? this.#limitGrowth() : 0;
    if (timers === undefined || (pauseMs < PAUSE_MS_MIN && !this.#pause)) return results;
    const pause = Promise.all([this.#pause, pauseMs >= PAUSE_MS_MIN && delay(timers, pauseMs)]);
    this.#pause = pause;
    return pause.then(() => {
      if (this.#pause === pause) this.#pause = undefined;
      return results;
    });
  }

  /** @returns how long writes should pause */
  #limitGrowth(): number {
    const { path, temporaryPath } = this.#deps;
    const walBytes = this.#measureWal();
    const added = walBytes - this.#walBytes;
    this.#walBytes = walBytes;
    if (added <= 0) return 0;
    const spare = freeBytes(dirname(path)) - this.#reserveBytes - MARGIN_BYTES;
    for (const [snapshot, before] of this.#pinned) {
      const growth = walBytes - before;
      if (growth < GROWTH_BYTES_MIN) continue;
      if (spare < added) void snapshot.close(outOfSpace(path, growth));
      else if (growth >= Math.min(snapshot.unreadBytes, GROWTH_BYTES_MAX))
        void snapshot.spill(temporaryPath(), this.#reserveBytes + MARGIN_BYTES);
    }
    const nowMs = systemClock.monotonicMs();
    const dueMs = this.#resumeAtMs + (HORIZON_MS * added) / Math.max(spare, 1);
    this.#resumeAtMs = Math.min(Math.max(dueMs, nowMs), nowMs + PAUSE_MS_MAX);
    return this.#resumeAtMs - nowMs;
  }

  #measureWal(): number {
    return statSync(`${this.#deps.path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** Call before the database is closed or replaced. A snapshot that cannot be spilled fails. */
  async detach(): Promise<void> {
    const { path, temporaryPath } = this.#deps;
    for (const snapshot of this.#pinned.keys()) {
      if (snapshot.unreadBytes <= DETACH_BYTES_MAX)
        await snapshot.spill(temporaryPath(), this.#reserveBytes);
      if (!this.#pinned.has(snapshot)) continue;
      const message = `${path} was closed or replaced during the snapshot; take a new one`;
      await snapshot.close(new StateMachineError("STORAGE_FAILED", message));
    }
  }

  /** Call after an attempt to replace the database. Frees the space of the old file. */
  closeReplacedFile(): void {
    if (this.#descriptor === undefined) return;
    const current = statSync(this.#deps.path, { bigint: true, throwIfNoEntry: false });
    if (fstatSync(this.#descriptor, { bigint: true }).ino !== current?.ino) this.closeFile();
  }

  /** Call when all connections to the database are closed. */
  closeFile(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }
}

function outOfSpace(path: string, growth: number): StateMachineError {
  return new StateMachineError(
    "STORAGE_FULL",
    `the snapshot was cancelled, because concurrent writes need more than the ${Math.ceil(growth / MIB)} MiB that were spare in ${dirname(path)}; free disk space, or retry under fewer writes`,
  );
}
