import type { Clock } from "../../runtime/index.ts";

export interface TickClockDeps {
  readonly clock: Clock;
  /** Tick length in milliseconds. */
  readonly tickMs: number;
  /**
   * If two calls of `advance` are more than this many milliseconds apart, the process counts as
   * stalled.
   */
  readonly stallMs: number;
}

/**
 * RA-15: derives ticks from the monotonic clock. Timers fire late in a busy process, so counting
 * timer callbacks would stretch leases and election timeouts.
 */
export class TickClock {
  readonly #deps: TickClockDeps;
  #lastCallMs: number;
  #tickedMs: number;
  #missedTicks = 0;

  constructor(deps: TickClockDeps) {
    this.#deps = deps;
    this.#lastCallMs = deps.clock.monotonicMs();
    this.#tickedMs = this.#lastCallMs;
  }

  /**
   * RA-49, HA-47: the ticks that a follower still counts for a stall, besides the stall's own one.
   * Counting the whole stall would time out a leader whose heartbeats wait in the socket. Counting
   * none of it would stop the timeouts of a process that stalls most of the time.
   */
  get ticksAfterStall(): number {
    return Math.floor(this.#deps.stallMs / this.#deps.tickMs) - 1;
  }

  /** The length of the last stall, rounded up. */
  get missedTicks(): number {
    return this.#missedTicks;
  }

  sinceTickMs(): number {
    return this.#deps.clock.monotonicMs() - this.#tickedMs;
  }

  /** Discards the time elapsed so far. */
  restart(): void {
    this.#lastCallMs = this.#deps.clock.monotonicMs();
    this.#tickedMs = this.#lastCallMs;
  }

  /**
   * Returns the number of ticks since the last call, or `stalled` if more than `stallMs` has
   * passed. Call before anything that depends on time.
   */
  advance(): number | "stalled" {
    const { clock, tickMs, stallMs } = this.#deps;
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#lastCallMs;
    this.#lastCallMs = nowMs;
    if (gapMs > stallMs) {
      this.#missedTicks = Math.ceil((nowMs - this.#tickedMs) / tickMs);
      this.#tickedMs = nowMs;
      return "stalled";
    }
    const ticks = Math.floor((nowMs - this.#tickedMs) / tickMs);
    this.#tickedMs += ticks * tickMs;
    return ticks;
  }
}
