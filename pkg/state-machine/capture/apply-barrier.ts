import type { Awaitable } from "../../base/index.ts";

/** Delays changes to the state while a snapshot reads it over several turns of the event loop. */
export class ApplyBarrier {
  /** The last task in the queue; undefined if none is running. It never rejects. */
  #tail: Promise<unknown> | undefined;

  /** Runs tasks one at a time in call order, synchronously if no other is running. */
  run<T>(task: () => Awaitable<T>): Awaitable<T> {
    const result = this.#tail === undefined ? task() : this.#tail.then(task);
    if (!(result instanceof Promise)) return result;
    const release = (): void => {
      if (this.#tail === tail) this.#tail = undefined;
    };
    const tail: Promise<void> = result.then(release, release);
    this.#tail = tail;
    return result;
  }
}
