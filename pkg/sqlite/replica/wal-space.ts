import { statSync } from "node:fs";
import { dirname } from "node:path";
import { DEFAULT_LIMITS } from "../../replication/limits.ts";
import type { Logger } from "../../runtime/index.ts";
import { freeBytes, volumeBytes } from "../../runtime/node/volume.ts";
import { SQLITE_LIMITS } from "../limits.ts";

const MIB = 2 ** 20;
/** With this much space above the reserve, a WAL file of any size is no threat yet. */
const AMPLE_BYTES = 256 * MIB;
/** Checkpoints keep the WAL file below this size and this share of its volume, unless readers block them. */
const USUAL_BYTES_MAX = 32 * MIB;
const USUAL_VOLUME_SHARE = 1 / 16;
/** If ending the readers did not help, it is repeated only after this much growth. */
const RETRY_GROWTH = 1.25;

export interface WalSpaceDeps {
  readonly file: string;
  readonly reserveBytes?: number | undefined;
  readonly logger: Logger;
  /** @returns how many consecutive attempts have failed */
  truncate(): Promise<number>;
  /** A snapshot limits its own growth of the WAL file. */
  hasSnapshot(): boolean;
  endReaders(): Promise<void>;
}

/**
 * Keeps the WAL file from filling the disk. It grows while a read transaction is open, and SQLite
 * shrinks it only at a later write, which a node with a full disk refuses.
 */
export class WalSpace {
  readonly #deps: WalSpaceDeps;
  #walBytes = 0;
  #endedAtBytes = 0;
  #isChecking = false;

  constructor(deps: WalSpaceDeps) {
    this.#deps = deps;
  }

  onApplied(walBytes: number): void {
    if (walBytes > this.#walBytes) void this.check();
    if (walBytes < this.#walBytes) this.#endedAtBytes = 0;
    this.#walBytes = walBytes;
  }

  async check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    // The next batch reports a failed writer or a missing file.
    await this.#freeSpace().catch(() => {});
    this.#isChecking = false;
  }

  async #freeSpace(): Promise<void> {
    const { file, logger, reserveBytes = DEFAULT_LIMITS.freeBytesMin } = this.#deps;
    const bytes = statSync(`${file}-wal`).size;
    if (bytes < MIB || this.#deps.hasSnapshot()) return;
    const isLow = freeBytes(dirname(file)) - reserveBytes < Math.min(bytes, AMPLE_BYTES);
    if (!isLow && bytes <= SQLITE_LIMITS.walBytesKept) return;
    // A single failure may be due to a short query.
    if ((await this.#deps.truncate()) < 2 || !isLow) return;
    const usualBytes = Math.min(USUAL_BYTES_MAX, volumeBytes(dirname(file)) * USUAL_VOLUME_SHARE);
    if (bytes <= Math.max(usualBytes, this.#endedAtBytes * RETRY_GROWTH)) return;
    this.#endedAtBytes = bytes;
    const text = `[sqlite] Open read transactions are rolled back, because the WAL file of ${Math.round(bytes / MIB)} MiB would fill the disk`;
    const hint = "keep read transactions short, also in other programs, or add disk space";
    logger.log("warn", "sqlite_readers_ended", text, { hint });
    await this.#deps.endReaders();
    await this.#deps.truncate();
  }
}
