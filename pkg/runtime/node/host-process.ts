/** Hooks into a process that belongs to an application which knows nothing of this package. */

import { writeSync } from "node:fs";
import { constants } from "node:os";
import { printableText } from "../../base/printable.ts";

/** The signals that end a process without a handler, except for those of faults and the profiler. */
const ENDING_SIGNALS: readonly NodeJS.Signals[] = [
  "SIGTERM",
  "SIGINT",
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGXCPU",
  "SIGIO",
  "SIGPWR",
];
const FAILED_EXIT_CODE = 1;
/** A shell reports the end by a signal as its number plus this. */
const SIGNAL_EXIT_CODE_BASE = 128;
/** How long the event loop stays alive for a signal that the process has sent to itself. */
const DELIVERY_MS = 20;

/** Stops the node, and returns whether that has succeeded. It may be called again. */
type Stop = () => boolean;

/** Calls `stop` at the exit, after the application's own `exit` listeners. */
export function beforeProcessExit(stop: Stop): void {
  const onExit = (): void => {
    if (process.listeners("exit").at(-1) === onExit) {
      if (!stop()) process.exitCode = Number(process.exitCode) || FAILED_EXIT_CODE;
      return;
    }
    // `process.exit` was called in the tick that added a listener. It calls `reallyExit` last.
    const internals = process as unknown as { reallyExit(code: number): void };
    const { reallyExit } = internals;
    internals.reallyExit = (code) =>
      reallyExit.call(process, stop() ? code : code || FAILED_EXIT_CODE);
  };
  process.on("exit", onExit);
  // Some frameworks remove all listeners of the process when they shut down.
  const { removeAllListeners } = process;
  process.removeAllListeners = (...args: [event?: string | symbol]) => {
    removeAllListeners.apply(process, args);
    return process.listeners("exit").includes(onExit) ? process : process.on("exit", onExit);
  };
  process.on("newListener", (event: string | symbol, listener: unknown) => {
    if (event === "exit" && listener !== onExit)
      process.nextTick(() => process.off("exit", onExit).on("exit", onExit));
  });
}

/**
 * Calls `stop` before a signal ends the process. Each listener is installed only while the
 * application has none, because some libraries end the process only if theirs is the only one.
 */
export function beforeEndingSignal(stop: Stop): void {
  const signals = ENDING_SIGNALS.filter((signal) => signal in constants.signals);
  let isStopping = false;
  const onSignal = (signal: NodeJS.Signals): void => {
    isStopping = true;
    // A second signal ends a stop that takes too long.
    for (const one of signals) process.off(one, onSignal);
    // A service manager takes the end by a signal that it has sent for a clean one.
    if (!stop()) process.exit(FAILED_EXIT_CODE);
    process.kill(process.pid, signal);
    // The first process of a container ignores a signal without a handler.
    process.exit(SIGNAL_EXIT_CODE_BASE + constants.signals[signal]);
  };
  const update = (signal: NodeJS.Signals): void => {
    const count = process.listenerCount(signal);
    if (count > 1) process.off(signal, onSignal);
    else if (count === 0 && !isStopping) {
      process.on(signal, onSignal);
      // A handler usually removes itself and then raises the signal again.
      setTimeout(() => setImmediate(() => {}), DELIVERY_MS);
    }
  };
  const isEnding = (event: unknown): event is NodeJS.Signals =>
    signals.some((one) => one === event);
  process.on("newListener", (event: unknown) => isEnding(event) && process.nextTick(update, event));
  process.on("removeListener", (event: unknown) => isEnding(event) && update(event));
  for (const signal of signals) update(signal);
}

/** Sets a timer that does not keep the process alive. */
export function afterIfRunning(delayMs: number, run: () => void): void {
  setTimeout(run, delayMs).unref();
}

/** On the wall clock, like the times of files. */
export function processStartMs(): number {
  return performance.timeOrigin;
}

/** Writes at once, also while the event loop is blocked or the process exits. */
export function writeStandardError(text: string): void {
  try {
    writeSync(2, printableText(text));
  } catch {
    // A closed or full pipe must not fail the application.
  }
}

/** Ends the process although a thread is in native code, for which `process.exit` would wait. */
export function killOwnProcess(): never {
  process.kill(process.pid, "SIGKILL");
  // The first process of a container ignores the signals that it sends itself, but not a fault.
  process.abort();
}
