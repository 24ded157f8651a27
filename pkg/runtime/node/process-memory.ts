import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { dirname, join } from "node:path";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import type { MemoryPlan } from "../../base/memory-plan.ts";
import { enableThreadSignals } from "./thread-signals.ts";

const PLAN_KEY = "nornic-replication:memory-plan";

/** Applies a plan to all threads that start later. Only for a process that this package owns. */
export function setProcessMemoryPlan(plan: MemoryPlan): void {
  setEnvironmentData(PLAN_KEY, plan);
  enableThreadSignals();
}

export function processMemoryPlan(): MemoryPlan | undefined {
  return getEnvironmentData(PLAN_KEY) as MemoryPlan | undefined;
}

/** The memory limit of the process's container; null without one. */
export function containerLimitBytes(): number | null {
  // Without a limit, Node.js reports undefined, 0 or a value near 2^64, depending on its version.
  const limit = Math.min(process.constrainedMemory() || Infinity, cgroupLimitBytes("/"));
  return limit < totalmem() ? limit : null;
}

/** The lowest limit of the process's cgroup and its ancestors. Node.js reads only the former. */
export function cgroupLimitBytes(root: string): number {
  const read = (...path: string[]): string => {
    try {
      return readFileSync(join(root, ...path), "utf8");
    } catch {
      return "";
    }
  };
  const groups = read("proc/self/cgroup");
  const v1 = /^\d+:memory:(\/.*)$/m.exec(groups)?.[1];
  const mount = v1 === undefined ? "sys/fs/cgroup" : "sys/fs/cgroup/memory";
  const file = v1 === undefined ? "memory.max" : "memory.limit_in_bytes";
  let limit = Infinity;
  for (let group = v1 ?? /^0::(\/.*)$/m.exec(groups)?.[1] ?? "/"; ; group = dirname(group)) {
    limit = Math.min(limit, Number(read(mount, group, file)) || Infinity);
    if (group === "/") return limit;
  }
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
