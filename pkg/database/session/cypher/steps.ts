// The published declarations need no `lib` setting of the application.
/// <reference lib="es2024.promise" preserve="true" />

import type { Awaitable } from "../../../base/index.ts";
import type { Timers } from "../../../runtime/index.ts";

/** A computation that yields a delay in milliseconds whenever it gives up the thread. */
export type Steps<T> = Generator<number, T, void>;

/**
 * Runs a computation, synchronously unless it yields. No step depends on a promise: the worker pool
 * may run it inside another statement's checkpoint, where no promise settles.
 * @param deferResult - creates the result of a computation that has yielded
 */
export function runSteps<T>(
  steps: Steps<T>,
  timers: Timers,
  deferResult: () => PromiseWithResolvers<T>,
): Awaitable<T> {
  const first = steps.next();
  if (first.done) return first.value;
  const result = deferResult();
  const schedule = (ms: number) => (ms > 0 ? timers.after(ms, resume) : timers.soon(resume));
  const resume = (): void => {
    try {
      const step = steps.next();
      if (step.done) result.resolve(step.value);
      else schedule(step.value);
    } catch (error) {
      result.reject(error);
    }
  };
  schedule(first.value);
  return result.promise;
}
