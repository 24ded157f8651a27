import { type Awaitable, deferred, isPromiseLike } from "../base/index.js";
import { onAbort } from "../base/on-abort.js";
import { ReplicationError } from "../replication/errors.js";
import type { ApplyOptions } from "../replication/replicator.js";
import type { Timers } from "../runtime/index.js";

/** For calls without `timeoutMs`. A validator that hangs would hold up every later command. */
const VALIDATE_TIMEOUT_MS = 30_000;

/** Sends commands in call order, although their validations run concurrently. */
export class ValidationQueue {
  readonly #timers: Timers;
  /** Resolves when all queued commands are sent or rejected. Undefined if there are none. */
  #tail: Promise<unknown> | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  send<T>(
    validated: Awaitable<Buffer>,
    options: ApplyOptions,
    submit: (data: Buffer) => Promise<T>,
  ): Promise<T> {
    if (this.#tail === undefined && !isPromiseLike(validated)) return submit(validated);
    const turn = this.#bounded(Promise.all([validated, this.#tail]), options);
    const result = turn.then(([data]) => submit(data));
    const tail: Promise<unknown> = Promise.allSettled([turn, this.#tail]).then(() => {
      if (this.#tail === tail) this.#tail = undefined;
    });
    this.#tail = tail;
    return result;
  }

  #bounded<T>(waiting: Promise<T>, { timeoutMs, signal }: ApplyOptions): Promise<T> {
    const ended = deferred<never>();
    const end = (): void => {
      const message =
        "the command was not sent: validate() had not finished with it or an earlier command when the call timed out or was aborted";
      ended.reject(new ReplicationError("OVERLOADED", message, { field: "validate" }));
    };
    const cancel = this.#timers.after(timeoutMs || VALIDATE_TIMEOUT_MS, end);
    const unsubscribe = signal && onAbort(signal, end);
    return Promise.race([waiting, ended.promise]).finally(() => {
      cancel();
      unsubscribe?.();
    });
  }
}
