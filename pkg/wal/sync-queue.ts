import type { LogIndex } from "../base/index.ts";

/** Group commit: one sync runs at a time, and all requests made meanwhile share the next one. */
export class SyncQueue {
  readonly #syncOnce: () => Promise<LogIndex>;
  #running: Promise<void> | undefined;
  #next: PromiseWithResolvers<LogIndex> | undefined;

  constructor(syncOnce: () => Promise<LogIndex>) {
    this.#syncOnce = syncOnce;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Requests a sync. The promise settles with the result of a sync that begins after this call. */
  request(): Promise<LogIndex> {
    this.#next ??= Promise.withResolvers<LogIndex>();
    const { promise } = this.#next;
    this.#running ??= this.#run();
    return promise;
  }

  /** Resolves when no sync is in flight or queued. */
  async idle(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    // Wait one microtask, so that requests made in the same tick share the first sync.
    await Promise.resolve();
    for (let turn = this.#next; turn !== undefined; turn = this.#next) {
      this.#next = undefined;
      try {
        turn.resolve(await this.#syncOnce());
      } catch (error) {
        turn.promise.catch(() => {});
        turn.reject(error);
      }
    }
    this.#running = undefined;
  }
}
