import type { ByteBudget } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";

/** This much is never refused, so that small results and transactions always have room. */
const FREE_BYTES = 128 * 1024;
/** A batch exists in the worker, as values and encoded, and in the front end, with its framing. */
const BATCH_COPIES = 5;

/**
 * The memory that a result or a write set holds while its worker waits for the client. One that
 * exceeds the budget takes all of it, and so is admitted only alone.
 */
export class RetainedMemory {
  readonly #budget: ByteBudget | undefined;
  #bytes = 0;

  /** @param budget - undefined if the node has no memory budget */
  constructor(budget: ByteBudget | undefined) {
    this.#budget = budget;
  }

  get isReserved(): boolean {
    return this.#bytes > 0;
  }

  /**
   * Raises the reservation to this total. It never shrinks, so that admitted work can finish.
   * @throws ReplicationError `OVERLOADED`
   */
  growTo(bytes: number): void {
    if (bytes <= FREE_BYTES || this.#budget === undefined) return;
    const more = Math.min(bytes, this.#budget.bytesMax) - this.#bytes;
    if (more <= 0) return;
    if (!this.#budget.reserve(more)) throw exhausted();
    this.#bytes += more;
  }

  /** Idempotent. */
  release(): void {
    if (this.#bytes > 0) this.#budget?.release(this.#bytes);
    this.#bytes = 0;
  }
}

/** The memory of sending a batch of rows. Only a large row makes it exceed a connection's buffers. */
export function sendingBytes(batchBytes: number): number {
  return batchBytes > FREE_BYTES ? BATCH_COPIES * batchBytes : 0;
}

function exhausted(): ReplicationError {
  return new ReplicationError(
    "OVERLOADED",
    "the statement was stopped: open transactions or unread results hold the memory that it needs (NORNICDB_MEMORY_BYTES)",
    { retryAfterMs: 1_000, hint: "retry when others have ended: nornicctl transactions list" },
  );
}
