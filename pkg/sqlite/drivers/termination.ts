/**
 * The timeout of `vm` terminates a script without running its `finally` blocks, so the flags of a
 * call can outlive it. Only the stack tells such flags from those of a call that is still running,
 * and has called a function of the application.
 */

/** Runs a call of a handle, in a frame that `isInsideCall` finds. */
export function runCall<T>(work: () => T): T {
  return work();
}

/** Too expensive for every call: use it once a flag is set. */
export function isInsideCall(): boolean {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const trace: { stack?: number } = {};
  try {
    Reflect.set(Error, "stackTraceLimit", 1);
    Reflect.set(Error, "prepareStackTrace", (_: unknown, frames: unknown[]) => frames.length);
    // The trace begins below that function, and is empty without it.
    Error.captureStackTrace(trace, runCall);
    return trace.stack !== 0;
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  }
}
