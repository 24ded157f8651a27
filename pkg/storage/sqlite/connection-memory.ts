import type { ByteBudget } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { type Connection, READ_CACHE_KIB } from "./connection.ts";

const KIB = 1_024;
/** Enough for the inner pages of a few B-trees. The operating system's cache serves the rest. */
const SMALL_CACHE_KIB = 64;
/** A connection with its schema, functions, prepared statements and small page caches. */
const CONNECTION_BYTES = 768 * KIB;
/** A transaction's uncommitted rows are in temporary tables, which have their own page cache. */
const TEMP_CACHE_KIB = 1_024;
const FULL_CACHES_BYTES = (READ_CACHE_KIB + TEMP_CACHE_KIB) * KIB;

/**
 * What keeps a read snapshot beyond one call of its thread: a statement that needs further time
 * slices, a result that its client has yet to fetch, or a transaction.
 */
export type SnapshotHolder = "statement" | "result" | "transaction";

/** One thread's access to the memory for the connections of read snapshots. */
export interface ConnectionBudgets {
  /** Only counts: `admits` enforces the limit. */
  readonly connections: ByteBudget;
  readonly pageCaches: ByteBudget;
  /** A statement that ends within one call needs no admission, so nothing can lock it out. */
  admits?(holder: SnapshotHolder): boolean;
  admitsTransaction(): boolean;
}

/** Charges one read connection to the budgets, and sizes its page caches to fit them. */
export class ConnectionMemory {
  readonly #budgets: ConnectionBudgets;
  #caches: "default" | "small" | "full" = "default";
  #isReleased = false;

  constructor(budgets: ConnectionBudgets) {
    budgets.connections.reserve(CONNECTION_BYTES);
    this.#budgets = budgets;
  }

  /** Call before each snapshot: memory for the full caches may have become free. */
  sizeCaches(connection: Connection): void {
    if (this.#caches === "full") return;
    const isFull = this.#budgets.pageCaches.reserve(FULL_CACHES_BYTES);
    if (!isFull && this.#caches === "small") return;
    this.#caches = isFull ? "full" : "small";
    connection.exec(`PRAGMA main.cache_size = -${isFull ? READ_CACHE_KIB : SMALL_CACHE_KIB};
                     PRAGMA temp.cache_size = -${isFull ? TEMP_CACHE_KIB : SMALL_CACHE_KIB}`);
  }

  /** Idempotent. */
  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#budgets.connections.release(CONNECTION_BYTES);
    if (this.#caches === "full") this.#budgets.pageCaches.release(FULL_CACHES_BYTES);
  }
}

/** @throws ReplicationError `OVERLOADED` */
export function admitSnapshot(
  budgets: ConnectionBudgets | undefined,
  holder: SnapshotHolder,
): void {
  const isAdmitted =
    holder === "transaction" ? budgets?.admitsTransaction() : budgets?.admits?.(holder);
  if (isAdmitted === false) throw noMemoryForSnapshot();
}

/** The size of a pool. Idle connections must not occupy the room that transactions leave. */
export function idleConnectionsMax(budgets: ConnectionBudgets | undefined): number {
  return budgets?.admitsTransaction() === false ? 1 : 4;
}

/** Opens a connection whose memory is counted first. */
export function withConnectionMemory<T>(
  budgets: ConnectionBudgets | undefined,
  open: (memory: ConnectionMemory | undefined) => T,
): T {
  const memory = budgets && new ConnectionMemory(budgets);
  try {
    return open(memory);
  } catch (error) {
    memory?.release();
    throw error;
  }
}

function noMemoryForSnapshot(): ReplicationError {
  return new ReplicationError(
    "OVERLOADED",
    "the statement had no effect: the memory budget (NORNICDB_MEMORY_BYTES) has no room for another open transaction or result",
    { retryAfterMs: 1_000, hint: "retry when others have ended, or raise that setting" },
  );
}
