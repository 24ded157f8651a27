import { randomBytes } from "node:crypto";

// Captured at import, so that an application's fake timers do not stop the monitor.
const { setTimeout, clearTimeout } = globalThis;

const TICK_MS = 10;
/** Ticks are counted instead of time, so that a blocked event loop is not taken for a busy pool. */
const PROBE_TICKS_MAX = 2;
/** The pool counts as congested for this long after its last late probe. */
const CONGESTED_MS = 60_000;

/**
 * Detects that jobs are queuing in libuv's thread pool, which the application shares. While a job
 * is late, it submits an empty one as a probe. Behind a slow disk the probe returns at once; it is
 * late only if every thread of the pool is occupied.
 */
class PoolMonitor {
  /** The callback of each pending job, with the tick at which the job began. */
  readonly #jobs = new Map<() => void, number>();
  #now = 0;
  #isTicking = false;
  /** The tick at which the outstanding probe was submitted. */
  #probedAt: number | undefined;
  #congestion: NodeJS.Timeout | undefined;

  get isCongested(): boolean {
    return this.#congestion !== undefined;
  }

  /** Calls `onCongested`, at most once, if congestion is detected before `unwatch`. */
  watch(onCongested: () => void): void {
    this.#jobs.set(onCongested, this.#now);
    this.sample();
  }

  unwatch(onCongested: () => void): void {
    this.#jobs.delete(onCongested);
  }

  /** Call for a job that avoids the pool, so that congestion is prolonged while it lasts. */
  sample(): void {
    if (this.#isTicking) return;
    this.#isTicking = true;
    setTimeout(() => this.#tick(), TICK_MS).unref();
  }

  #tick(): void {
    const [oldest = Infinity] = this.#jobs.values();
    const isSuspect = oldest < this.#now || this.isCongested;
    this.#now += 1;
    this.#isTicking = false;
    if (isSuspect && this.#probedAt === undefined) this.#probe();
    if (this.#now - (this.#probedAt ?? Infinity) >= PROBE_TICKS_MAX) this.#onCongested();
    else if (this.#jobs.size > 0 || this.#probedAt !== undefined) this.sample();
  }

  #probe(): void {
    this.#probedAt = this.#now;
    randomBytes(1, () => {
      this.#probedAt = undefined;
    });
  }

  #onCongested(): void {
    clearTimeout(this.#congestion);
    this.#congestion = setTimeout(() => {
      this.#congestion = undefined;
    }, CONGESTED_MS).unref();
    const callbacks = [...this.#jobs.keys()];
    this.#jobs.clear();
    for (const callback of callbacks) callback();
  }
}

export const poolMonitor = new PoolMonitor();
