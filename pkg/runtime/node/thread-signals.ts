/**
 * Signals between all threads of a process that this package owns; elsewhere they do nothing. They are
 * shared counters, because a thread's first message from a `BroadcastChannel` loads Node's HTTP
 * client, which takes 50 to 100 ms.
 */
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

const KEY = "nornic-replication:thread-signals";
const SIGNALS = ["bulk write", "end of bulk writes", "collect"] as const;

type Signal = (typeof SIGNALS)[number];
/** `collecting` is the number of threads that are handling `collect`. */
type Counters = Readonly<Record<Signal | "collecting", Int32Array>>;

export function sharedCounters(): Counters | undefined {
  return getEnvironmentData(KEY) as Counters | undefined;
}

/** Covers the calling thread, and those that it starts later. */
export function enableThreadSignals(): void {
  if (sharedCounters() !== undefined) return;
  const counter = (): Int32Array =>
    new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const names = [...SIGNALS, "collecting"];
  setEnvironmentData(KEY, Object.fromEntries(names.map((name) => [name, counter()])));
}

export function raiseSignal(signal: Signal): void {
  const counter = sharedCounters()?.[signal];
  if (counter === undefined) return;
  Atomics.add(counter, 0, 1);
  Atomics.notify(counter, 0);
}

export function timesRaised(signal: Signal): number {
  const counter = sharedCounters()?.[signal];
  return counter === undefined ? 0 : Atomics.load(counter, 0);
}

/** Signals that arrive while the thread is busy count as one. The wait keeps no thread alive. */
export function onSignal(signal: Signal, handle: () => void): void {
  const counter = sharedCounters()?.[signal];
  if (counter === undefined) return;
  void (async () => {
    for (let seen = timesRaised(signal); ; handle()) {
      await Atomics.waitAsync(counter, 0, seen).value;
      seen = timesRaised(signal);
    }
  })();
}
