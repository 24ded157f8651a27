import { type Deferred, deferred } from "../base/index.js";
import { ReplicationError } from "../replication/index.js";
import type { Timers } from "../runtime/index.js";

interface Waiter {
  readonly bytes: number;
  readonly admitted: Deferred<void>;
}

/**
 * A FIFO semaphore, weighted by bytes, that limits concurrent large commands. Without a limit they
 * would starve small commands and exceed their own timeouts. A command is admitted regardless of
 * its size when no other holds the semaphore.
 */
export class ByteSemaphore {
  readonly #bytesMax: number;
  readonly #timers: Timers;
  #bytes = 0;
  #waiting: Waiter[] = [];

  constructor(bytesMax: number, timers: Timers) {
    this.#bytesMax = bytesMax;
    this.#timers = timers;
  }

  /**
   * @returns a function that releases the bytes
   * @throws ReplicationError `OVERLOADED` if the timeout expires or the signal aborts while queued
   */
  async acquire(
    bytes: number,
    {
      timeoutMs,
      signal,
    }: { readonly timeoutMs?: number | undefined; readonly signal?: AbortSignal | undefined },
  ): Promise<() => void> {
    const waiter = { bytes, admitted: deferred() };
    this.#waiting.push(waiter);
    this.#admit();
    const abandon = () => {
      if (!this.#waiting.includes(waiter)) return;
      this.#waiting = this.#waiting.filter((one) => one !== waiter);
      waiter.admitted.reject(
        new ReplicationError(
          "OVERLOADED",
          "the write was not applied: it timed out waiting for memory held by other large writes",
          {
            retryAfterMs: 1000,
            hint: "send smaller writes, or raise the timeout: ?timeout=60s",
          },
        ),
      );
      this.#admit();
    };
    const cancel = timeoutMs === undefined ? () => {} : this.#timers.after(timeoutMs, abandon);
    signal?.addEventListener("abort", abandon, { once: true });
    try {
      await waiter.admitted.promise;
    } finally {
      cancel();
      signal?.removeEventListener("abort", abandon);
    }
    return () => {
      this.#bytes -= bytes;
      this.#admit();
    };
  }

  #admit(): void {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (this.#bytes > 0 && this.#bytes + next.bytes > this.#bytesMax) return;
      this.#bytes += next.bytes;
      this.#waiting.shift();
      next.admitted.resolve();
    }
  }
}
