import { type Measured, SECONDS } from "./closed-loop.ts";
import { cpuSampler, percentile } from "./report.ts";

const WARM_UP_MS = 700;
const TICK_MS = 1;

/**
 * Starts operations at a fixed rate regardless of completions, so a slow response does not reduce
 * the load. Latency is measured from the start of each operation. An error aborts the measurement.
 */
export async function openLoop(
  perSecond: number,
  operation: () => Promise<unknown>,
  { warmUpMs = WARM_UP_MS, seconds = SECONDS } = {},
): Promise<Measured> {
  const lat: number[] = [];
  const startMs = performance.now();
  const fromMs = startMs + warmUpMs;
  const untilMs = fromMs + seconds * 1000;
  const open = new Set<Promise<void>>();
  let readCpu: (() => number) | undefined;
  let started = 0;
  const one = async () => {
    const beginMs = performance.now();
    await operation();
    if (beginMs >= fromMs) lat.push(performance.now() - beginMs);
  };
  for (;;) {
    const nowMs = performance.now();
    if (nowMs >= untilMs) break;
    if (nowMs >= fromMs) readCpu ??= cpuSampler();
    const due = Math.floor(((nowMs - startMs) * perSecond) / 1000);
    for (; started < due; started += 1) {
      const running = one();
      open.add(running);
      void running.then(
        () => open.delete(running),
        () => {},
      );
    }
    await new Promise((resolve) => setTimeout(resolve, TICK_MS));
  }
  const cpuCores = readCpu?.() ?? 0;
  await Promise.all(open);
  lat.sort((a, b) => a - b);
  return {
    opsPerSecond: lat.length / seconds,
    p50Ms: percentile(lat, 50),
    p99Ms: percentile(lat, 99),
    cpuCores,
  };
}
