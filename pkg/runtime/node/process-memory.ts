import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import type { MemoryPlan } from "../../base/memory-plan.js";

const PLAN_KEY = "nornic-replication:memory-plan";

/** Applies a plan to all threads that start later. Only for a process that this package owns. */
export function setProcessMemoryPlan(plan: MemoryPlan): void {
  setEnvironmentData(PLAN_KEY, plan);
}

export function processMemoryPlan(): MemoryPlan | undefined {
  return getEnvironmentData(PLAN_KEY) as MemoryPlan | undefined;
}

/** The memory limit of the process's container; null without one. */
export function containerLimitBytes(): number | null {
  // Without a limit, Node.js reports undefined, 0 or a value near 2^64, depending on its version.
  const limit = process.constrainedMemory() ?? 0;
  return limit > 0 && limit < totalmem() ? limit : null;
}

/** The resident memory that the kernel cannot reclaim. Outside Linux it includes mapped files. */
export function anonymousBytes(): number {
  try {
    const kib = /^RssAnon:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1];
    if (kib !== undefined) return Number(kib) * 1_024;
  } catch {
    // No /proc, or no free file descriptor.
  }
  return process.memoryUsage.rss();
}
