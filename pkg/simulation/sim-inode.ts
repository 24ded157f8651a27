import { GrowingBytes } from "./growing-bytes.ts";
import type { SeededRandom } from "./seeded-random.ts";

export const SECTOR_BYTES = 512;

type Change =
  | { readonly kind: "write"; readonly position: number; readonly bytes: Uint8Array }
  | { readonly kind: "truncate"; readonly sizeBytes: number };

/** Probabilities, in percent, for unsynced changes at a power failure. */
export interface CrashChances {
  /** Probability that a changed sector or a directory change persists. */
  readonly keepPercent: number;
  /** Probability that a persisted sector is torn. */
  readonly tornPercent: number;
}

/**
 * One simulated file: its visible content, its durable content and the unsynced changes in order.
 */
export class SimInode {
  #view = new GrowingBytes();
  readonly #disk = new GrowingBytes();
  #changes: Change[] = [];
  #forgotten = 0;

  get sizeBytes(): number {
    return this.#view.size;
  }

  get view(): Uint8Array {
    return this.#view.bytes();
  }

  get synced(): Uint8Array {
    return this.#disk.bytes();
  }

  /**
   * The number of changes to the file so far. A sync records this count when it starts and persists
   * only those changes.
   */
  get mark(): number {
    return this.#forgotten + this.#changes.length;
  }

  write(source: Uint8Array, position: number): void {
    const bytes = source.slice();
    this.#view.patch(position, bytes);
    this.#changes.push({ kind: "write", position, bytes });
  }

  truncate(sizeBytes: number): void {
    this.#view.resize(sizeBytes);
    this.#changes.push({ kind: "truncate", sizeBytes });
  }

  /** Corrupts one bit in both the visible and the durable content. */
  flip(offset: number, bit: number): void {
    for (const content of [this.view, this.synced]) {
      if (offset < content.length) content[offset] = (content[offset] ?? 0) ^ (1 << bit);
    }
  }

  /**
   * Completes a sync.
   * @param mark - the number of changes to the file when the sync started
   */
  makeDurable(mark: number): void {
    for (const change of this.#takeUpTo(mark)) {
      if (change.kind === "write") this.#disk.patch(change.position, change.bytes);
      else this.#disk.resize(change.sizeBytes);
    }
  }

  /**
   * Simulates a failed sync. The kernel marks the pages clean: they stay readable, only some are
   * durable, and no later sync writes the rest (FC-035).
   * @param mark - the number of changes to the file when the sync started
   * @returns whether any data was lost
   */
  failSync(mark: number, random: SeededRandom, chances: CrashChances): boolean {
    return this.#settleByChance(this.#takeUpTo(mark), random, chances);
  }

  /**
   * Simulates a power failure.
   * @returns whether any write was lost or torn
   */
  crash(random: SeededRandom, chances: CrashChances): boolean {
    const before = this.view;
    this.#settleByChance(this.#takeUpTo(this.mark), random, chances);
    this.#view = new GrowingBytes(this.synced);
    return !equal(before, this.view);
  }

  #takeUpTo(mark: number): Change[] {
    const count = Math.max(0, mark - this.#forgotten);
    const taken = this.#changes.splice(0, count);
    this.#forgotten += taken.length;
    return taken;
  }

  /**
   * Persists a random subset of unsynced changes, and returns whether any data was lost. File size
   * is journaled metadata, so a prefix of the size changes persists. Sectors persist independently,
   * so a grown file may contain zeros and a truncation may be undone.
   */
  #settleByChance(
    changes: readonly Change[],
    random: SeededRandom,
    chances: CrashChances,
  ): boolean {
    const sizesKept = random.below(changes.length + 1);
    let size = this.#disk.size;
    let lost = false;
    changes.forEach((change, i) => {
      if (change.kind === "truncate") {
        if (i < sizesKept) {
          this.#disk.resize(change.sizeBytes);
          size = change.sizeBytes;
        } else lost = true;
        return;
      }
      if (i < sizesKept) size = Math.max(size, change.position + change.bytes.length);
      for (const [from, to] of sectorsOf(change)) {
        const end = keptEnd(from, to, random, chances);
        if (end < to || to > size) lost = true;
        const piece = change.bytes.subarray(from - change.position, end - change.position);
        if (piece.length > 0) this.#disk.patch(from, piece);
      }
    });
    this.#disk.resize(size);
    return lost;
  }
}

function keptEnd(from: number, to: number, random: SeededRandom, chances: CrashChances): number {
  if (!random.chance(chances.keepPercent, 100)) return from;
  return random.chance(chances.tornPercent, 100) ? from + random.below(to - from) : to;
}

/** Splits a write at sector boundaries. */
function* sectorsOf(change: { position: number; bytes: Uint8Array }): Iterable<[number, number]> {
  const end = change.position + change.bytes.length;
  for (let from = change.position; from < end;) {
    const to = Math.min(end, (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    yield [from, to];
    from = to;
  }
}

function equal(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
