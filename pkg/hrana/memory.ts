import { ReplicationError } from "../replication/errors.ts";
import type { ResultRoom } from "../sqlite/session/result-room.ts";
import type { HranaLimits } from "./limits.ts";

/** The rest is for small requests, which stalled downloads therefore cannot lock out. */
const LARGE_SHARE = 0.75;
/** The size of a decoded request, relative to its JSON text. */
export const DECODED_FACTOR = 3;

/** The memory that all clients of a listener hold. */
export interface MemoryPool {
  readonly limits: HranaLimits;
  usedBytes: number;
}

export function resultRoom({ limits, usedBytes }: MemoryPool): ResultRoom {
  const freeBytes = Math.max(
    limits.largeBodyBytes,
    limits.memoryBytesMax * LARGE_SHARE - usedBytes,
  );
  return { freeBytes, bytesMax: limits.responseBytesMax };
}

/** The part of the pool that one request, or one client's stored state, holds. */
export class Allocation {
  readonly #pool: MemoryPool;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(pool: MemoryPool, bytesMax = Infinity) {
    this.#pool = pool;
    this.#bytesMax = Math.min(bytesMax, pool.limits.responseBytesMax);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** @throws ReplicationError `TOO_LARGE` or `OVERLOADED`, having reserved nothing */
  reserve(bytes: number): void {
    const { memoryBytesMax, largeBodyBytes } = this.#pool.limits;
    const total = this.#bytes + bytes;
    if (total > this.#bytesMax) {
      const message = `the request and its response exceed ${this.#bytesMax} bytes`;
      throw new ReplicationError("TOO_LARGE", message, { hint: "read in pages, with LIMIT" });
    }
    const share = total > largeBodyBytes ? LARGE_SHARE : 1;
    if (this.#pool.usedBytes + bytes > memoryBytesMax * share) {
      const message = "other requests and unread responses hold the listener's memory";
      throw new ReplicationError("OVERLOADED", message);
    }
    this.add(bytes);
  }

  /** Counts memory that can no longer be refused. */
  add(bytes: number): void {
    this.#bytes += bytes;
    this.#pool.usedBytes += bytes;
  }

  release(bytes: number = this.#bytes): void {
    this.add(-Math.min(bytes, this.#bytes));
  }
}
