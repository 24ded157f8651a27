/** Tells the main thread when any thread writes a stream of large values. */
import { raiseSignal } from "./thread-signals.ts";

/** A report takes this much, in large writes of one thread within one second. */
const STREAM_BYTES = 2 * 1024 * 1024;
const WRITE_BYTES_MIN = 64 * 1024;

let written = { sinceMs: 0, bytes: 0 };

/** Call it for each write to a file, in any thread. */
export function countWrite(bytes: number): void {
  if (bytes < WRITE_BYTES_MIN) return;
  const nowMs = performance.now();
  if (nowMs - written.sinceMs > 1_000) written = { sinceMs: nowMs, bytes: 0 };
  written.bytes += bytes;
  if (written.bytes < STREAM_BYTES) return;
  written = { sinceMs: nowMs, bytes: 0 };
  raiseSignal("bulk write");
}
