import type { Clock } from "../../runtime/index.js";

export interface TickClockParts {
  readonly clock: Clock;
  /** Tick length in milliseconds. */
  readonly tickMs: number;
  /** A longer gap between two calls of `advance` is a stall, in milliseconds. */
  readonly stallMs: number;
}

/**
 * RA-15: derives ticks from the monotonic clock. Timers fire late in a busy process, so counting
 * timer callbacks would stretch leases and election timeouts.
 */
export class TickClock {
  readonly #parts: TickClockParts;
  #seenMs: number;
  #tickedMs: number;

  constructor(parts: TickClockParts) {
    this.#parts = parts;
    this.#seenMs = parts.clock.monotonicMs();
    this.#tickedMs = this.#seenMs;
  }

  /** Discards the time elapsed so far. */
  restart(): void {
    this.#seenMs = this.#parts.clock.monotonicMs();
    this.#tickedMs = this.#seenMs;
  }

  /** Returns the ticks since the last call. Call before anything that depends on time. */
  advance(): number | "stalled" {
    const { clock, tickMs, stallMs } = this.#parts;
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#seenMs;
    this.#seenMs = nowMs;
    if (gapMs > stallMs) {
      this.#tickedMs = nowMs;
      return "stalled";
    }
    const ticks = Math.floor((nowMs - this.#tickedMs) / tickMs);
    this.#tickedMs += ticks * tickMs;
    return ticks;
  }
}
