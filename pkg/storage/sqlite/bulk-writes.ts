/**
 * A bulk load changes index pages at random, and each commit writes all changed pages. So while
 * large entries arrive, the writer commits less often and keeps more pages in memory.
 */
import type { Entry } from "../../replication/ports/index.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";
import { processMemoryPlan } from "../../runtime/node/process-memory.ts";
import { type Connection, WRITE_CACHE_KIB } from "./connection.ts";

const MIB = 1024 * 1024;
const BULK_ENTRY_BYTES = 32 * 1024;
const CACHE_BYTES_MIN = 48 * MIB;
const CACHE_BYTES_MAX = 384 * MIB;
/** The indexes that a load changes at random are at most about this share of the store. */
const INDEX_SHARE = 1 / 3;
/** A relationship of 80 bytes changes two such pages. */
const PAGE_BYTES_PER_ENTRY_BYTE = 100;
/** In a small store. Reads are not delayed by this interval, because they force a commit. */
const COMMIT_INTERVAL_MS = 1_000;
/** The interval grows so that commits rewrite at most this many bytes of indexes per second. */
const REWRITTEN_BYTES_PER_INTERVAL = 8 * MIB;
/** Bounds the work that a restart repeats after a crash during a load. */
const COMMIT_INTERVAL_MS_MAX = 30_000;
/**
 * The cache shrinks this long after the last large entry was applied or committed. The statement
 * between two entries takes seconds while it fills the read cache.
 */
const QUIET_MS = 10_000;

export function hasBulkEntry(entries: readonly Entry[]): boolean {
  return entries.some(({ payload }) => payload.length >= BULK_ENTRY_BYTES);
}

/** Enlarges the writer's page cache for the duration of a bulk load. */
export class BulkCache {
  readonly #connection: Connection;
  readonly #timers: Pick<Timers, "after"> | undefined;
  readonly #onChange: (isLoading: boolean) => void;
  #cancelShrink: Cancel | undefined;
  #cacheBytes = 0;
  /** The most bytes of cached index pages that a transaction of this load may have changed. */
  #changedBytes = 0;
  #transactionBytes = 0;

  /** @param timers - without them each batch is committed, and the cache keeps its size */
  constructor(
    connection: Connection,
    timers: Pick<Timers, "after"> | undefined,
    onChange: (isLoading: boolean) => void,
  ) {
    this.#onChange = onChange;
    this.#connection = connection;
    this.#timers = timers;
  }

  /** How long a transaction with large entries may last. It grows with the cost of a commit. */
  get commitIntervalMs(): number {
    const intervals = Math.max(1, this.#changedBytes / REWRITTEN_BYTES_PER_INTERVAL);
    return Math.min(intervals * COMMIT_INTERVAL_MS, COMMIT_INTERVAL_MS_MAX);
  }

  onBatch(entries: readonly Entry[]): void {
    if (this.#timers === undefined || !hasBulkEntry(entries)) return;
    if (this.#cancelShrink === undefined) this.#onChange(true);
    for (const { payload } of entries) this.#transactionBytes += payload.length;
    this.#grow();
    this.#postponeShrink();
  }

  onApplied(entries: readonly Entry[]): void {
    if (this.#cancelShrink !== undefined && hasBulkEntry(entries)) this.#postponeShrink();
  }

  /** Call after a commit and its checkpoint. */
  onCommit(): void {
    if (this.#cancelShrink !== undefined && this.#transactionBytes > 0) this.#postponeShrink();
    this.#transactionBytes = 0;
  }

  close(): void {
    this.#cancelShrink?.();
    this.#cancelShrink = undefined;
  }

  #postponeShrink(): void {
    this.#cancelShrink?.();
    this.#cancelShrink = this.#timers?.after(QUIET_MS, () => {
      this.#cancelShrink = undefined;
      this.#cacheBytes = 0;
      this.#changedBytes = 0;
      this.#onChange(false);
      this.#connection.exec(`PRAGMA cache_size = -${WRITE_CACHE_KIB}`);
    });
  }

  /** Makes room for the pages that the open transaction may change. */
  #grow(): void {
    const pragma = (name: string) => this.#connection.pragma(name, { simple: true }) as number;
    const changedBytes = Math.min(
      PAGE_BYTES_PER_ENTRY_BYTE * this.#transactionBytes,
      INDEX_SHARE * pragma("page_count") * pragma("page_size"),
    );
    const bytes = Math.min(
      Math.max(changedBytes, CACHE_BYTES_MIN),
      processMemoryPlan()?.bulkCacheBytes ?? Infinity,
      CACHE_BYTES_MAX,
    );
    this.#changedBytes = Math.max(this.#changedBytes, Math.min(changedBytes, bytes));
    if (bytes <= this.#cacheBytes) return;
    this.#cacheBytes = bytes;
    this.#connection.exec(`PRAGMA cache_size = -${Math.floor(bytes / 1024)}`);
  }
}
