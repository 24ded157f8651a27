import type { ByteBudget } from "../../base/index.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";

/** Returns reserved memory. Idempotent. */
export type Release = () => void;

interface WaitOptions {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface Waiter {
  readonly bytes: number;
  readonly admitted: PromiseWithResolvers<Release | undefined>;
}

/** Other threads release memory without notice, so a waiter also polls. */
const POLL_MS = 50;

/**
 * A FIFO queue for the bytes of a budget. A reservation larger than the budget takes all of it, and
 * so runs alone.
 */
export class BudgetQueue {
  readonly #budget: ByteBudget;
  readonly #timers: Timers;
  readonly #waiting = new Set<Waiter>();
  #bytes = 0;
  #cancelPoll: Cancel | undefined;

  constructor(budget: ByteBudget, timers: Timers) {
    this.#budget = budget;
    this.#timers = timers;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** Reserves the bytes now, ahead of the queue. @returns undefined if they do not fit */
  tryAcquire(wanted: number): Release | undefined {
    let bytes = Math.min(wanted, this.#budget.bytesMax);
    if (!this.#budget.reserve(bytes)) return undefined;
    this.#bytes += bytes;
    return () => {
      this.#budget.release(bytes);
      this.#bytes -= bytes;
      bytes = 0;
      this.admit();
    };
  }

  /** @returns undefined if the timeout expires or the signal aborts while it is queued */
  async acquire(bytes: number, { timeoutMs, signal }: WaitOptions): Promise<Release | undefined> {
    const waiter: Waiter = { bytes, admitted: Promise.withResolvers() };
    this.#waiting.add(waiter);
    this.admit();
    const abandon = (): void => {
      if (!this.#waiting.delete(waiter)) return;
      waiter.admitted.resolve(undefined);
      this.admit();
    };
    if (signal?.aborted) abandon();
    const cancel = timeoutMs === undefined ? undefined : this.#timers.after(timeoutMs, abandon);
    signal?.addEventListener("abort", abandon, { once: true });
    const release = await waiter.admitted.promise;
    cancel?.();
    signal?.removeEventListener("abort", abandon);
    return release;
  }

  /** Admits the waiters that fit. Call when the budget has changed other than through this queue. */
  admit(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
    for (const waiter of this.#waiting) {
      const release = this.tryAcquire(waiter.bytes);
      if (release === undefined) {
        this.#cancelPoll = this.#timers.after(POLL_MS, () => this.admit());
        return;
      }
      this.#waiting.delete(waiter);
      waiter.admitted.resolve(release);
    }
  }
}
