import { type Awaitable, isPromiseLike } from "../../base/index.ts";
import { onAbort } from "../../base/on-abort.ts";
import type { Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { ApplyOptions } from "../replicator.ts";

/** For calls without `timeoutMs`. A preparation that hangs would hold up every later write. */
const WAIT_MS_MAX = 30_000;

/** Keeps later writes queued until the returned function is called. */
export type HoldQueue = () => () => void;

/** DR-40: submits writes in call order, although they are prepared concurrently. */
export class CallQueue {
  readonly #timers: Timers;
  readonly #expired: () => ReplicationError;
  /** Resolves when all queued writes are submitted or rejected. Undefined if there are none. */
  #tail: Promise<unknown> | undefined;
  /** Set by the write that was submitted last, if it holds the queue. */
  #held: Promise<void> | undefined;

  /** @param expired - builds the error of a write that times out or is aborted in the queue */
  constructor(timers: Timers, expired: () => ReplicationError = notSent) {
    this.#timers = timers;
    this.#expired = expired;
  }

  /** @param submit - may call `hold` before it returns */
  send<Prepared, T>(
    prepared: Awaitable<Prepared>,
    options: ApplyOptions,
    submit: (prepared: Prepared, hold: HoldQueue) => Promise<T>,
  ): Promise<T> {
    if (this.#tail === undefined && !isPromiseLike(prepared)) return submit(prepared, this.#hold);
    const turn = this.#bounded(Promise.all([prepared, this.#tail]), options);
    const result = turn.then(([value]) => submit(value, this.#hold));
    this.#append(turn.then(() => this.#held));
    return result;
  }

  readonly #hold: HoldQueue = () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#held = promise;
    this.#append(promise);
    return resolve;
  };

  #append(submitted: Promise<void>): void {
    const tail: Promise<unknown> = Promise.allSettled([submitted, this.#tail]).then(() => {
      if (this.#tail === tail) this.#tail = undefined;
    });
    this.#tail = tail;
  }

  #bounded<T>(waiting: Promise<T>, { timeoutMs, signal }: ApplyOptions): Promise<T> {
    const ended = Promise.withResolvers<never>();
    const end = (): void => ended.reject(this.#expired());
    const cancel = this.#timers.after(timeoutMs || WAIT_MS_MAX, end);
    const unsubscribe = signal && onAbort(signal, end);
    return Promise.race([waiting, ended.promise]).finally(() => {
      cancel();
      unsubscribe?.();
    });
  }
}

function notSent(): ReplicationError {
  const message =
    "the write was not applied: it, or an earlier write, had not been sent when the call timed out or was aborted";
  return new ReplicationError("OVERLOADED", message, { retryAfterMs: 100 });
}
