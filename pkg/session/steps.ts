import type { Awaitable } from "../base/index.js";
import { delay, type Timers } from "../runtime/index.js";

/** A computation that yields a delay in milliseconds whenever it gives up the thread. */
export type Steps<T> = Generator<number, T, void>;

/**
 * Runs a computation, synchronously unless it yields. A short call must not depend on a promise: the
 * worker pool may serve it inside another statement's checkpoint, where no promise settles.
 */
export function runSteps<T>(steps: Steps<T>, timers: Timers): Awaitable<T> {
  const first = steps.next();
  return first.done ? first.value : resume(steps, first.value, timers);
}

async function resume<T>(steps: Steps<T>, firstMs: number, timers: Timers): Promise<T> {
  for (let ms = firstMs; ; ) {
    await (ms > 0 ? delay(timers, ms) : new Promise<void>((go) => void timers.soon(go)));
    const step = steps.next();
    if (step.done) return step.value;
    ms = step.value;
  }
}
