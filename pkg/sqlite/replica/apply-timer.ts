import type { Clock } from "../../runtime/index.ts";

/** A long batch leaves a large sync and a backlog of entries, for which it gets this multiple of its time. */
const CATCH_UP_FACTOR = 2;

/** Tells a node that lags because it repeats a long statement from one that is cut off. */
export class ApplyTimer {
  readonly #clock: Clock;
  /** When each unfinished batch was sent to the writer. */
  readonly #sentMs: number[] = [];
  #recentMs = 0;
  #recentUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Undefined while the writer has no batch. */
  get currentMs(): number | undefined {
    const [sentMs] = this.#sentMs;
    return sentMs === undefined ? undefined : this.#clock.monotonicMs() - sentMs;
  }

  /** The duration of the current batch, or of a longer one after which the node may be catching up. */
  get applyingMs(): number {
    const nowMs = this.#clock.monotonicMs();
    return Math.max(this.currentMs ?? 0, nowMs < this.#recentUntilMs ? this.#recentMs : 0);
  }

  measure<T>(batch: Promise<T>): Promise<T> {
    this.#sentMs.push(this.#clock.monotonicMs());
    return batch.finally(() => {
      const nowMs = this.#clock.monotonicMs();
      const ms = nowMs - (this.#sentMs.shift() as number);
      const untilMs = nowMs + CATCH_UP_FACTOR * ms;
      if (untilMs < this.#recentUntilMs) return;
      this.#recentMs = ms;
      this.#recentUntilMs = untilMs;
    });
  }
}
