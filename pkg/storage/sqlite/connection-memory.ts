import type { ByteBudget } from "../../base/index.js";
import { ReplicationError } from "../../replication/errors.js";
import { type Connection, READ_CACHE_KIB } from "./connection.js";

const KIB = 1_024;
/** Enough for the inner pages of a few B-trees. The operating system's cache serves the rest. */
const SMALL_CACHE_KIB = 64;
/** A connection with its schema, functions, prepared statements and small page caches. */
const CONNECTION_BYTES = 768 * KIB;
/** A transaction's uncommitted rows are in temporary tables, which have their own page cache. */
const TEMP_CACHE_KIB = 1_024;
const FULL_CACHES_BYTES = (READ_CACHE_KIB + TEMP_CACHE_KIB) * KIB;

/** One thread's access to the memory for the connections of read snapshots. */
export interface ConnectionBudgets {
  readonly connections: ByteBudget;
  readonly pageCaches: ByteBudget;
  /** False before `connections` is exhausted, so that transactions cannot lock out statements. */
  admitsTransaction(): boolean;
}

/** Charges one read connection to the budgets, and sizes its page caches to fit them. */
export class ConnectionMemory {
  readonly #budgets: ConnectionBudgets;
  #caches: "default" | "small" | "full" = "default";
  #isReleased = false;

  /** @throws ReplicationError `OVERLOADED` */
  constructor(budgets: ConnectionBudgets) {
    if (!budgets.connections.reserve(CONNECTION_BYTES)) throw noMemoryForSnapshot();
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

/**
 * Call before a snapshot is opened that stays open between statements.
 * @throws ReplicationError `OVERLOADED`
 */
export function admitTransaction(budgets: ConnectionBudgets | undefined): void {
  if (budgets?.admitsTransaction() === false) throw noMemoryForSnapshot();
}

/**
 * Opens a connection whose memory is reserved first.
 * @throws ReplicationError `OVERLOADED`
 */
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
    "the statement did not run: the memory budget (NORNICDB_MEMORY_BYTES) has no room for another open transaction or result",
    { retryAfterMs: 1_000, hint: "retry when others have ended, or raise that setting" },
  );
}
