import { onAbort } from "../../base/on-abort.ts";
import type { Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";

/**
 * DR-18: equal reads share one barrier until it is sent. A read never joins a barrier in flight,
 * whose position may precede a write that was acknowledged before that read began.
 */
export class SharedBarriers<Request, Result> {
  readonly #timers: Timers;
  readonly #send: (request: Request) => Promise<Result>;
  readonly #unsent = new Map<string, { request: Request; result: PromiseWithResolvers<Result> }>();
  #inFlight = 0;

  constructor(timers: Timers, send: (request: Request) => Promise<Result>) {
    this.#timers = timers;
    this.#send = send;
  }

  /**
   * @param name - equal for the requests that one barrier satisfies
   * @param signal - ends only this caller's wait
   */
  join(name: string, request: Request, signal: AbortSignal | undefined): Promise<Result> {
    let barrier = this.#unsent.get(name);
    if (barrier === undefined) {
      if (this.#unsent.size === 0) this.#scheduleFlush();
      barrier = { request, result: Promise.withResolvers() };
      this.#unsent.set(name, barrier);
    }
    const { promise } = barrier.result;
    if (signal === undefined) return promise;
    return new Promise((resolve, reject) => {
      const abort = (): void =>
        reject(new ReplicationError("LAGGING", "the caller stopped waiting"));
      promise.finally(onAbort(signal, abort)).then(resolve, reject);
    });
  }

  flush(): void {
    for (const [name, { request, result }] of this.#unsent) {
      this.#unsent.delete(name);
      void this.#run(request, result);
    }
  }

  /** A lone read does not wait for the event loop. Under load, the reads of a whole turn gather. */
  #scheduleFlush(): void {
    if (this.#inFlight === 0) void Promise.resolve().then(() => this.flush());
    else this.#timers.soon(() => this.flush());
  }

  async #run(request: Request, result: PromiseWithResolvers<Result>): Promise<void> {
    this.#inFlight += 1;
    try {
      result.resolve(await this.#send(request));
    } catch (error) {
      result.reject(error);
    }
    this.#inFlight -= 1;
  }
}
