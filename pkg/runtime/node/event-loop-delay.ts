import { monitorEventLoopDelay } from "node:perf_hooks";

/** Event loop delay since the last `reset`. */
export interface DelaySummary {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export interface EventLoopDelay {
  read(): DelaySummary;
  reset(): void;
  /** Stops sampling. Idempotent. */
  stop(): void;
}

/**
 * Default sampling interval. It is long because every sample wakes the thread and costs an idle
 * node CPU time.
 */
const RESOLUTION_MS = 100;

/**
 * Measures the calling thread's event loop delay with a timer that fires every `resolutionMs`. The
 * reported delays exclude that interval.
 */
export function eventLoopDelay({
  resolutionMs = RESOLUTION_MS,
}: {
  readonly resolutionMs?: number;
} = {}): EventLoopDelay {
  const histogram = monitorEventLoopDelay({ resolution: resolutionMs });
  histogram.enable();
  const late = (nanoseconds: number) => Math.max(0, nanoseconds / 1e6 - resolutionMs);
  return {
    read: () => ({
      p50Ms: late(histogram.percentile(50)),
      p99Ms: late(histogram.percentile(99)),
      maxMs: late(histogram.max),
    }),
    reset: () => histogram.reset(),
    stop: () => void histogram.disable(),
  };
}
