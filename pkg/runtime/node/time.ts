import type { Cancel, Clock, Timers } from "../time.ts";

/** The maximum delay of `setTimeout`; a longer one fires after 1 ms (FC-184). */
const NODE_DELAY_MS_MAX = 2 ** 31 - 1;

// Captured at import, so that an application's test with fake timers does not stop replication.
const { setTimeout, clearTimeout, setImmediate, clearImmediate, setInterval, clearInterval } =
  globalThis;
const { nextTick: onNextTick } = process;
const now = performance.now.bind(performance);

/** The system clocks. `monotonicMs` counts from the start of the calling thread. */
export const systemClock: Clock = {
  monotonicMs: () => now(),
  wallMs: () => Date.now(),
};

/** A monotonic clock that all threads of the process share. */
export const processMs = (): number => 1_000 * process.uptime();

/** Node's timers. They are not unref'd, so a pending timer keeps the process alive. */
export const systemTimers: Timers = {
  after(delayMs: number, run: () => void): Cancel {
    if (Number.isNaN(delayMs)) throw new RangeError("a timer's delay must be a number, not NaN");
    const dueMs = now() + delayMs;
    // Node rounds a timer's start time down, so it may fire up to 1 ms early. Rechecking the clock
    // corrects that and also chains long delays.
    const onTimer = () => {
      const leftMs = dueMs - now();
      if (leftMs <= 0) run();
      else handle = arm(leftMs);
    };
    const arm = (ms: number) =>
      setTimeout(onTimer, Math.min(Math.max(Math.ceil(ms), 0), NODE_DELAY_MS_MAX));
    let handle = arm(delayMs);
    return () => {
      // Node deletes the list of a delay with its last referenced timer, and each request would
      // create it again. In Deno the handle is a number.
      handle.unref?.();
      clearTimeout(handle);
    };
  },
  soon(run: () => void): Cancel {
    const handle = setImmediate(run);
    return () => clearImmediate(handle);
  },
};

/** Calls `run` periodically, without keeping the process alive. */
export function repeatInBackground(intervalMs: number, run: () => void): Cancel {
  const handle = setInterval(run, intervalMs);
  handle.unref?.();
  return () => clearInterval(handle);
}

/** Lets the event loop handle pending I/O. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => systemTimers.soon(resolve));
}

/** Runs `run` on the next tick, before the event loop handles new I/O. */
export function nextTick(run: () => void): void {
  onNextTick(run);
}
