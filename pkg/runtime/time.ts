/**
 * Two clocks that must not be mixed. Durations, leases and timeouts use `monotonicMs`. Only
 * timestamps for people or other clusters use `wallMs`, which may jump in either direction.
 */
export interface Clock {
  /** Milliseconds since an arbitrary origin; never decreases and may be fractional. */
  monotonicMs(): number;
  /** Integer milliseconds since 1970 UTC. */
  wallMs(): number;
}

/** Cancels a timer. Does nothing if it has already fired or been cancelled. */
export type Cancel = () => void;

export interface Timers {
  /**
   * Calls `run` once, not before `delayMs`. A delay above 2^31-1 ms is chained, not truncated
   * (FC-184).
   */
  after(delayMs: number, run: () => void): Cancel;
  /** Calls `run` after the current event loop iteration's I/O callbacks. */
  soon(run: () => void): Cancel;
}

/** @returns a promise that resolves after the delay, or rejects when `signal` aborts */
export function delay(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason);
      return;
    }
    const onAbort = () => {
      cancel();
      reject(signal?.reason);
    };
    const cancel = timers.after(delayMs, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}
