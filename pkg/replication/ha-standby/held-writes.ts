import type { Clock } from "../../runtime/index.js";
import type { Write } from "../mode/tickets.js";

export interface HeldWritesDeps {
  readonly clock: Clock;
  /** How long a write is held at most, in milliseconds. */
  readonly holdMs: number;
  /** True while the core refuses writes with `NO_STANDBY`. */
  lacksStandby(): boolean;
  /** True if a standby has stopped cleanly a moment ago, and may be restarting. */
  expectsStandby(): boolean;
  append(writes: readonly Write[]): void;
}

interface HeldWrite {
  readonly write: Write;
  readonly untilMs: number;
}

/**
 * HA-50: keeps writes out of the log while a standby that they need restarts. A write that has
 * waited too long is passed on nevertheless, so that the core refuses it. The queue is bounded by the
 * node's limits of pending and of forwarded writes.
 */
export class HeldWrites {
  readonly #deps: HeldWritesDeps;
  #held: HeldWrite[] = [];

  constructor(deps: HeldWritesDeps) {
    this.#deps = deps;
  }

  admit(writes: readonly Write[]): void {
    const { clock, holdMs, expectsStandby, lacksStandby, append } = this.#deps;
    this.release();
    if (!(expectsStandby() && lacksStandby())) {
      append(writes);
      return;
    }
    const limitMs = clock.monotonicMs() + holdMs;
    for (const write of writes)
      this.#held.push({ write, untilMs: Math.min(limitMs, write.deadlineMs ?? limitMs) });
  }

  /**
   * Passes on the writes that need not wait any longer. Called on every tick.
   * @param expired - the calls whose deadline has passed on the client's clock
   */
  release(expired?: ReadonlySet<number>): void {
    if (this.#held.length === 0) return;
    const { clock, lacksStandby, append } = this.#deps;
    const dueMs = lacksStandby() ? clock.monotonicMs() : Number.POSITIVE_INFINITY;
    const isDue = ({ write: { call }, untilMs }: HeldWrite): boolean =>
      untilMs <= dueMs || (call !== undefined && expired?.has(call) === true);
    const due = this.#held.filter(isDue);
    if (due.length === 0) return;
    this.#held = this.#held.filter((held) => !isDue(held));
    append(due.map(({ write }) => write));
  }
}
