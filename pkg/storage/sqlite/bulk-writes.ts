/**
 * A bulk load changes index pages at random, and each commit writes all changed pages. So while
 * large entries arrive, the writer commits less often and keeps more pages in memory.
 */
import type { Entry } from "../../replication/ports/index.js";
import type { Cancel, Timers } from "../../runtime/index.js";
import { processMemoryPlan } from "../../runtime/node/process-memory.js";
import { type Connection, WRITE_CACHE_KIB } from "./connection.js";

const BULK_ENTRY_BYTES = 32 * 1024;
/** Reads are not delayed by this interval, because they force a commit. */
export const BULK_COMMIT_INTERVAL_MS = 1_000;
const BULK_CACHE_KIB = 48 * 1024;
/** The cache shrinks after this time without a large entry. */
const QUIET_MS = 3_000;

export function hasBulkEntry(entries: readonly Entry[]): boolean {
  return entries.some(({ payload }) => payload.length >= BULK_ENTRY_BYTES);
}

function bulkCacheKib(): number {
  return Math.min(
    BULK_CACHE_KIB,
    Math.floor((processMemoryPlan()?.bulkCacheBytes ?? Infinity) / 1024),
  );
}

/** Enlarges the writer's page cache for the duration of a bulk load. */
export class BulkCache {
  readonly #connection: Connection;
  readonly #timers: Pick<Timers, "after"> | undefined;
  readonly #onChange: (isLoading: boolean) => void;
  #cancelShrink: Cancel | undefined;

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

  onBatch(entries: readonly Entry[]): void {
    if (this.#timers === undefined || !hasBulkEntry(entries)) return;
    if (this.#cancelShrink === undefined) this.#resize(true);
    else this.#cancelShrink();
    this.#cancelShrink = this.#timers.after(QUIET_MS, () => {
      this.#cancelShrink = undefined;
      this.#resize(false);
    });
  }

  close(): void {
    this.#cancelShrink?.();
  }

  #resize(isLoading: boolean): void {
    const kib = isLoading ? bulkCacheKib() : WRITE_CACHE_KIB;
    this.#onChange(isLoading);
    this.#connection.exec(`PRAGMA cache_size = -${kib}`);
  }
}
