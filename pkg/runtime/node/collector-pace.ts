/**
 * V8 counts passing buffers and large strings as growth of a heap. The threads' heaps are so small
 * that a stream of large values would start a major collection for each megabyte. While such a stream
 * lasts, and the process has memory to spare, the heaps may therefore grow further.
 */
import { renewHeapLimit } from "./garbage-collection.ts";
import { anonymousBytes } from "./process-memory.ts";
import { setHeapGrowth } from "./thread-limits.ts";
import { enableThreadSignals, onSignal, raiseSignal } from "./thread-signals.ts";

const POLL_MS = 100;
/** A stream ends after this many polls without a report. */
const QUIET_POLLS = 30;
/** The growth factor applies to a large live heap too, so the process must stay below this size. */
const PROCESS_BYTES_MAX = 400 * 1024 * 1024;
const STREAM_PERCENT = 700;

/**
 * Call it in the main thread, before the others start. It changes flags of V8, so use it only in a
 * process that this package owns.
 * @param basePercent - the heap growth outside a stream. With 0, V8 chooses it
 * @param limitBytes - the memory that the process may use
 */
export function paceCollector(basePercent: number, limitBytes: () => number): void {
  const ceilingBytes = (): number => Math.min(PROCESS_BYTES_MAX, limitBytes() / 2);
  let timer: NodeJS.Timeout | undefined;
  let quietPolls = 0;
  const poll = (): void => {
    quietPolls += 1;
    if (quietPolls < QUIET_POLLS && anonymousBytes() < ceilingBytes()) return;
    clearInterval(timer);
    timer = undefined;
    setHeapGrowth(basePercent);
    raiseSignal("end of bulk writes");
    renewHeapLimit();
  };
  enableThreadSignals();
  onSignal("bulk write", () => {
    quietPolls = 0;
    // Without this margin, the process would alternate between the two factors.
    if (timer !== undefined || anonymousBytes() > 0.75 * ceilingBytes()) return;
    setHeapGrowth(STREAM_PERCENT);
    timer = setInterval(poll, POLL_MS).unref();
  });
}
