import { existsSync, readdirSync, readFileSync } from "node:fs";
import { systemClock } from "../../pkg/runtime/node/time.ts";
import type { Arguments } from "./arguments.ts";

/** Bounds on the duration of a command's writes. Null means unbounded. */
export interface Bounds {
  readonly minMs: number | null;
  readonly maxMs: number | null;
  /** Writes per second. */
  readonly minRate: number | null;
}

export function toBounds(args: Arguments): Bounds {
  const optional = (name: string) => {
    const value = args.number(name, -1);
    return value < 0 ? null : value;
  };
  return {
    minMs: optional("min_ms"),
    maxMs: optional("max_ms"),
    minRate: optional("min_rate"),
  };
}

export interface Duration {
  readonly tookMs: number;
  /** Without the time spent waiting for a CPU, so that upper bounds hold on a loaded machine. */
  readonly netMs: number;
}

/** How long each thread of this process has waited for a CPU. Empty except on Linux. */
function runQueueMs(): ReadonlyMap<string, number> {
  const waits = new Map<string, number>();
  if (!existsSync("/proc/self/schedstat")) return waits;
  for (const thread of readdirSync("/proc/self/task")) {
    try {
      const [, waitNs] = readFileSync(`/proc/self/task/${thread}/schedstat`, "utf8").split(" ");
      waits.set(thread, Number(waitNs) / 1e6);
    } catch {
      // The thread has exited.
    }
  }
  return waits;
}

export function startTimer(): () => Duration {
  const before = runQueueMs();
  const startMs = systemClock.monotonicMs();
  return () => {
    const tookMs = systemClock.monotonicMs() - startMs;
    const waits = [...runQueueMs()].map(([thread, ms]) => ms - (before.get(thread) ?? 0));
    return { tookMs, netMs: Math.max(0, tookMs - Math.max(0, ...waits)) };
  };
}

/** Reports only whether each bound holds, so that the output of a passing run is deterministic. */
export function checkBounds(
  { tookMs, netMs, count }: Duration & { readonly count: number },
  { minMs, maxMs, minRate }: Bounds,
): readonly string[] {
  const verdicts: string[] = [];
  const took = `${Math.round(tookMs)} ms`;
  const rate = (count / netMs) * 1_000;
  if (minMs !== null) verdicts.push(tookMs >= minMs ? "min_ms met" : `below min_ms: ${took}`);
  if (maxMs !== null) verdicts.push(netMs <= maxMs ? "max_ms met" : `above max_ms: ${took}`);
  if (minRate !== null) {
    verdicts.push(
      rate >= minRate ? "min_rate met" : `below min_rate: ${Math.round(rate)} writes/s`,
    );
  }
  return verdicts;
}
