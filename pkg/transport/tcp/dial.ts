import type { Cancel, Stream, Timers } from "../../runtime/index.ts";

/** Two nodes that start together dial each other at the same time, and need no second attempt. */
const HEDGE_DELAY_MS = 100;

/**
 * Opens one connection. After a partition, TCP may wait for seconds before it repeats a lost
 * connection request, so a second attempt can run beside the first, which may only be slow.
 */
export class Dial {
  readonly #connect: () => Promise<Stream>;
  readonly #timers: Timers;
  readonly #outcome = Promise.withResolvers<Stream>();
  #attempts = 0;
  #hasEnded = false;
  #cancelHedge: Cancel | undefined;

  constructor(connect: () => Promise<Stream>, timers: Timers) {
    this.#connect = connect;
    this.#timers = timers;
    void this.#attempt();
  }

  /** The first connection that opens. Rejects when no attempt is left. */
  get stream(): Promise<Stream> {
    return this.#outcome.promise;
  }

  /** Schedules the second attempt, once. */
  hedge(): void {
    if (this.#hasEnded) return;
    this.#cancelHedge ??= this.#timers.after(HEDGE_DELAY_MS, () => void this.#attempt());
  }

  /** Starts no further attempt, and closes any connection that still opens. */
  end(): void {
    this.#hasEnded = true;
    this.#cancelHedge?.();
  }

  async #attempt(): Promise<void> {
    this.#attempts += 1;
    try {
      const stream = await this.#connect();
      if (this.#hasEnded) {
        stream.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} });
        stream.destroy();
      } else this.#outcome.resolve(stream);
    } catch (error) {
      this.#attempts -= 1;
      if (this.#attempts > 0) return;
      this.#outcome.reject(error);
    }
    this.end();
  }
}
