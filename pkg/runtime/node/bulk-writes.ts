/**
 * Tells the main thread when any thread writes a stream of large values, and every thread when the
 * stream has ended. The signals are shared counters, because a thread's first message from a
 * `BroadcastChannel` loads Node's HTTP client, which takes 50 to 100 ms.
 */
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";

const KEY = "nornic-replication:bulk-writes";
const REPORTS = 0;
const ENDS = 1;
/** A report takes this much, in large writes of one thread within one second. */
const STREAM_BYTES = 2 * 1024 * 1024;
const WRITE_BYTES_MIN = 64 * 1024;

/** Undefined unless the main thread watches. */
const sharedCounters = (): Int32Array | undefined =>
  getEnvironmentData(KEY) as Int32Array | undefined;

function raise(signal: number): void {
  const counters = sharedCounters();
  if (counters === undefined) return;
  Atomics.add(counters, signal, 1);
  Atomics.notify(counters, signal);
}

/** Signals that arrive while the thread is busy count as one. The wait keeps no thread alive. */
async function listen(signal: number, onSignal: () => void): Promise<void> {
  const counters = sharedCounters();
  if (counters === undefined) return;
  for (let seen = Atomics.load(counters, signal); ; onSignal()) {
    await Atomics.waitAsync(counters, signal, seen).value;
    seen = Atomics.load(counters, signal);
  }
}

/** Covers the threads that start later. */
export function watchBulkWrites(onReport: () => void): void {
  setEnvironmentData(KEY, new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT)));
  void listen(REPORTS, onReport);
}

export function endBulkWrites(): void {
  raise(ENDS);
}

export function whenBulkWritesEnd(onEnd: () => void): void {
  void listen(ENDS, onEnd);
}

let written = { sinceMs: 0, bytes: 0 };

/** Call it for each write to a file, in any thread. */
export function countWrite(bytes: number): void {
  if (bytes < WRITE_BYTES_MIN || sharedCounters() === undefined) return;
  const nowMs = performance.now();
  if (nowMs - written.sinceMs > 1_000) written = { sinceMs: nowMs, bytes: 0 };
  written.bytes += bytes;
  if (written.bytes < STREAM_BYTES) return;
  written = { sinceMs: nowMs, bytes: 0 };
  raise(REPORTS);
}
