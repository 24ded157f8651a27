import type { Clock } from "../../runtime/index.ts";
import type { ApplyOptions } from "../replicator.ts";

/**
 * Fixes the deadline of a call that waits in several steps.
 * @returns a function that returns the options with the time that is left, at least 1 ms; undefined
 * if the call has the default timeout
 */
export function startCountdown<Options extends Pick<ApplyOptions, "timeoutMs">>(
  options: Options,
  clock: Clock,
): (() => Options) | undefined {
  const { timeoutMs } = options;
  if (!timeoutMs) return undefined;
  const startMs = clock.monotonicMs();
  return () => {
    const elapsedMs = Math.floor(clock.monotonicMs() - startMs);
    if (elapsedMs === 0) return options;
    return { ...options, timeoutMs: Math.max(1, timeoutMs - elapsedMs) };
  };
}
