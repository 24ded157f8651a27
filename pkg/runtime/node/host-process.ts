/** Hooks into a process that belongs to an application which knows nothing of this package. */

import { writeSync } from "node:fs";

const SIGTERM_EXIT_CODE = 143;
/** How long the event loop stays alive for a signal that the process has sent to itself. */
const DELIVERY_MS = 20;

/** Calls `stop` at the exit, after the application's own `exit` listeners. It must be idempotent. */
export function beforeProcessExit(stop: () => void): void {
  const onExit = (): void => {
    if (process.listeners("exit").at(-1) === onExit) {
      stop();
      return;
    }
    // `process.exit` was called in the tick that added a listener. It calls `reallyExit` last.
    const internals = process as unknown as { reallyExit(code: number): void };
    const { reallyExit } = internals;
    internals.reallyExit = (code) => {
      stop();
      reallyExit.call(process, code);
    };
  };
  process.on("exit", onExit);
  // Some frameworks remove all listeners of the process when they shut down.
  const { removeAllListeners } = process;
  process.removeAllListeners = (...args) => {
    removeAllListeners.apply(process, args);
    return process.listeners("exit").includes(onExit) ? process : process.on("exit", onExit);
  };
  process.on("newListener", (event: string | symbol, listener: unknown) => {
    if (event === "exit" && listener !== onExit)
      process.nextTick(() => process.off("exit", onExit).on("exit", onExit));
  });
}

/**
 * Calls `stop` before SIGTERM ends the process. The listener is installed only while the application
 * has none, because some libraries end the process only if theirs is the only one.
 */
export function exitOnSigterm(stop: () => void): void {
  let isStopping = false;
  const onSignal = (): void => {
    isStopping = true;
    process.off("SIGTERM", onSignal);
    try {
      stop();
    } finally {
      process.kill(process.pid, "SIGTERM");
      // The first process of a container ignores a signal without a handler.
      process.exit(SIGTERM_EXIT_CODE);
    }
  };
  const update = (): void => {
    const count = process.listenerCount("SIGTERM");
    if (count > 1) process.off("SIGTERM", onSignal);
    else if (count === 0 && !isStopping) {
      process.on("SIGTERM", onSignal);
      // A handler usually removes itself and then raises the signal again.
      setTimeout(() => setImmediate(() => {}), DELIVERY_MS);
    }
  };
  process.on(
    "newListener",
    (event: string | symbol) => event === "SIGTERM" && process.nextTick(update),
  );
  process.on("removeListener", (event: string | symbol) => event === "SIGTERM" && update());
  update();
}

/** Sets a timer that does not keep the process alive. */
export function afterIfRunning(delayMs: number, run: () => void): void {
  setTimeout(run, delayMs).unref();
}

/** Writes at once, also while the event loop is blocked or the process exits. */
export function writeStandardError(text: string): void {
  try {
    writeSync(2, text);
  } catch {
    // A closed or full pipe must not fail the application.
  }
}
