import { hash } from "node:crypto";
import { StateMachineError } from "../replication/ports/state-machine.ts";
import { ArchiveSegment, type IdDigest, SEGMENT_IDS_MAX } from "./archive-segment.ts";

const HOUR_MS = 3_600_000;

/** They decide the results of entries, so only a format level can change them. */
export const ARCHIVE_LIMITS = {
  retentionMs: 24 * HOUR_MS,
  /** Ids that do not tell their age. Further ones are refused. */
  undatedIdsMax: 12_000_000,
  /**
   * Ids that tell their age. The oldest are forgotten, because they have long left the idempotency
   * window, and their age refuses a retry.
   */
  datedIdsMax: 1_000_000,
};

/** The last chunk is rewritten at each commit, so it must fit a SQLite page with its neighbours. */
const CHUNK_IDS = 100;
/** The range of chunk keys that a segment has. */
const SEGMENT_KEYS = 1_000;

/** Stores chunks under positive integer keys. They do not depend on how entries were batched. */
export interface ChunkTable {
  put(key: number, chunk: Buffer): void;
  /** Both keys are inclusive. */
  delete(first: number, last: number): void;
}

/**
 * The digests of the callers' request ids that were applied in the last 24 hours, by the timestamps
 * of the log. It is part of the replicated state, and outlasts the idempotency window.
 */
export class RequestArchive {
  /** Whether `save` has anything to write. */
  isChanged = false;
  #segments: ArchiveSegment[];
  #savedSegments: readonly number[] = [];
  #lastAdded: ArchiveSegment | undefined;
  /** An id is added right after its lookup, so it is hashed once. */
  #hashed = { id: "", digest: [0, 0] as IdDigest };

  /**
   * @param chunks - from `toChunks`, or those of a `ChunkTable` in the order of their keys
   * @throws StateMachineError `STORAGE_DAMAGED`
   */
  constructor(chunks: Iterable<Uint8Array> = []) {
    const segments = ArchiveSegment.fromChunks(chunks);
    if (segments === undefined)
      throw new StateMachineError("STORAGE_DAMAGED", "the archive of request ids is corrupt");
    this.#segments = segments;
    this.onSaved();
  }

  /** The approximate size of `toChunks`. */
  get bytes(): number {
    return 8 * countOf(this.#segments);
  }

  has(requestId: string, nowMs: number): boolean {
    return nowMs <= (this.expiryOf(requestId) ?? -1);
  }

  /** @returns the time until which the id counts as applied, which may have passed */
  expiryOf(requestId: string): number | undefined {
    const digest = this.#digestOf(requestId);
    const segment = this.#segments.findLast((one) => one.has(digest));
    return segment && segment.lastMs + ARCHIVE_LIMITS.retentionMs;
  }

  /** Whether it has no space for another id that does not tell its age. */
  isFull(nowMs: number): boolean {
    const undated = this.#segments.filter((one) => !one.isDated && this.#isLive(one, nowMs));
    return countOf(undated) >= ARCHIVE_LIMITS.undatedIdsMax;
  }

  add(requestId: string, index: number, nowMs: number, isDated: boolean): void {
    let segment = this.#segments.findLast((one) => one.isDated === isDated);
    if (!segment || segment.count === SEGMENT_IDS_MAX || nowMs >= segment.firstMs + HOUR_MS) {
      this.#prune(nowMs);
      segment = new ArchiveSegment(index, nowMs, isDated);
      this.#segments.push(segment);
    }
    segment.add(this.#digestOf(requestId));
    segment.lastMs = Math.max(segment.lastMs, nowMs);
    this.#lastAdded = segment;
    this.isChanged = true;
  }

  /** Undoes the last `add`, whose write has failed at its commit. */
  removeLast(): void {
    const segment = this.#lastAdded as ArchiveSegment;
    segment.removeLast();
    if (segment.count === 0) this.#segments.pop();
    // The last chunk holds `lastMs`, which may have risen.
    else segment.savedCount = Math.min(segment.savedCount, segment.count - 1);
  }

  toChunks(): Buffer[] {
    return this.#segments.map((segment) => segment.toChunk(0, segment.count));
  }

  /** Writes the changes since `onSaved`. */
  save(table: ChunkTable): void {
    const kept = new Set(this.#segments.map(({ index }) => index));
    for (const index of this.#savedSegments)
      if (!kept.has(index)) table.delete(index * SEGMENT_KEYS, (index + 1) * SEGMENT_KEYS - 1);
    for (const segment of this.#segments) {
      const { index, count, savedCount } = segment;
      if (savedCount === count) continue;
      for (let from = savedCount - (savedCount % CHUNK_IDS); from < count; from += CHUNK_IDS) {
        const chunk = segment.toChunk(from, Math.min(from + CHUNK_IDS, count));
        table.put(index * SEGMENT_KEYS + from / CHUNK_IDS, chunk);
      }
    }
  }

  /** Call once the transaction of `save` has committed. */
  onSaved(): void {
    this.#savedSegments = this.#segments.map(({ index }) => index);
    for (const segment of this.#segments) segment.savedCount = segment.count;
    this.isChanged = false;
  }

  #isLive({ lastMs }: ArchiveSegment, nowMs: number): boolean {
    return nowMs <= lastMs + ARCHIVE_LIMITS.retentionMs;
  }

  #prune(nowMs: number): void {
    const live = this.#segments.filter((segment) => this.#isLive(segment, nowMs));
    let dated = countOf(live.filter(({ isDated }) => isDated));
    this.#segments = live.filter(({ isDated, count }) => {
      if (!isDated || dated <= ARCHIVE_LIMITS.datedIdsMax) return true;
      dated -= count;
      return false;
    });
  }

  #digestOf(id: string): IdDigest {
    if (id !== this.#hashed.id) {
      const hex = hash("sha256", id, "hex");
      const word = (at: number): number => Number.parseInt(hex.slice(at, at + 8), 16);
      this.#hashed = { id, digest: [word(0), word(8)] };
    }
    return this.#hashed.digest;
  }
}

function countOf(segments: readonly ArchiveSegment[]): number {
  return segments.reduce((sum, { count }) => sum + count, 0);
}
