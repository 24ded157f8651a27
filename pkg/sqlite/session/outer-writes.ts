/**
 * An outer write is made in the callback of `transaction()`, but through the database and not
 * through `tx`. It needs the lock that the transaction holds. If the callback awaits it, that is a
 * deadlock, which the leader would resolve by rolling the transaction back and committing the write.
 * Such a write therefore waits here. It is sent when the transaction has ended, and refused as soon
 * as the callback awaits it.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { ApplyOptions } from "../../replication/replicator.ts";
import { delay, type Timers } from "../../runtime/index.ts";
import { invalid } from "../errors.ts";
import { lockedError } from "../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../limits.ts";

const POLL_MS = 25;
const FRAMES_MAX = 200;

/** What an outer write needs to know about the transaction whose callback made it. */
export interface Enclosing {
  readonly holdsLock: boolean;
  /** Changes with each statement, and is undefined while one runs. */
  readonly activity: number | undefined;
  /** Resolves when the transaction has ended, and `holdsLock` is false. */
  readonly ended: Promise<void>;
}

export class OuterWrites {
  readonly #timers: Timers;
  readonly #context = new AsyncLocalStorage<Enclosing>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  run<T>(transaction: Enclosing, callback: () => T | PromiseLike<T>): Promise<T> {
    return awaitTransactionCallback(() => this.#context.run(transaction, callback));
  }

  /** Calls `send` at once, unless the caller is the callback of a transaction that holds the lock. */
  write<T>(options: ApplyOptions, send: () => Promise<T>): Promise<T> {
    const transaction = this.#context.getStore();
    return transaction?.holdsLock ? this.#writeAfter(transaction, options, send) : send();
  }

  async #writeAfter<T>(
    transaction: Enclosing,
    options: ApplyOptions,
    send: () => Promise<T>,
  ): Promise<T> {
    // Registered now, so that the writes of one callback are sent in call order.
    let isRefused = false;
    let sent: Promise<T> | undefined;
    const released = transaction.ended.then(() => {
      if (!isRefused) sent = send();
    });
    let seen = transaction.activity;
    // Counted in timer intervals, so that a blocked event loop does not look like an idle callback.
    for (let waitedMs = 0, idleMs = 0; ; waitedMs += POLL_MS) {
      await Promise.race([released, delay(this.#timers, waitedMs === 0 ? 0 : POLL_MS)]);
      if (sent !== undefined) return sent;
      const { activity } = transaction;
      idleMs = activity !== undefined && activity === seen ? idleMs + POLL_MS : 0;
      seen = activity;
      const isDeadlock = isAwaitedByCallback() || idleMs >= SQLITE_LIMITS.outerWriteMs;
      const isLate = options.signal?.aborted || waitedMs >= (options.timeoutMs || Infinity);
      isRefused = isDeadlock || isLate;
      if (isRefused) throw isDeadlock ? deadlock() : lockedError();
    }
  }
}

async function awaitTransactionCallback<T>(callback: () => T | PromiseLike<T>): Promise<T> {
  return await callback();
}

/**
 * Whether the calling async function is awaited, directly or not, by a transaction's callback. V8's
 * async stack trace lists those that await it. It ends at a promise that is resolved by hand or has
 * several consumers, and then only the idle limit detects the deadlock.
 */
function isAwaitedByCallback(): boolean {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const trace: { stack?: readonly NodeJS.CallSite[] } = {};
  try {
    Reflect.set(Error, "stackTraceLimit", FRAMES_MAX);
    Reflect.set(Error, "prepareStackTrace", (_: unknown, frames: unknown) => frames);
    Error.captureStackTrace(trace);
    const frames = Array.isArray(trace.stack) ? trace.stack : [];
    return frames.some((frame) => frame.getFunctionName() === awaitTransactionCallback.name);
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  }
}

function deadlock(): Error {
  return invalid(
    "the write was not applied: it waits for the lock of the transaction whose callback made it; inside transaction(), write through tx",
  );
}
