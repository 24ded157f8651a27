import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { getEnvironmentData, type ResourceLimits, setEnvironmentData } from "node:worker_threads";

/**
 * Default heap limits of a worker thread. Its objects live for one batch of commands, so a larger
 * young generation is no faster. With V8's default size, the young generations of six workers would
 * dominate the node's memory use.
 */
export const THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 6 };

/**
 * Heap limits of workers that process hundreds of commands per batch. With a smaller young
 * generation, they used 7 % more CPU time.
 */
export const WIDE_THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 24 };

/**
 * Heap limits of the worker that merges other regions' changes. One command holds hundreds of
 * changes, whose objects stay alive until it ends; a smaller young generation would copy them often.
 */
export const MERGE_THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 48 };

/** The part of the young generation that counts toward the heap limit. */
const YOUNG_GENERATION_MIB_MAX = 48;

const OLD_GENERATION_KEY = "nornic-replication:old-generation";

/** The value of `--max-old-space-size`, which applies to workers too. Infinite without the flag. */
const OLD_GENERATION_MIB = ((): number => {
  // A thread may have other options than its process.
  const inherited = getEnvironmentData(OLD_GENERATION_KEY);
  if (typeof inherited === "number") return inherited;
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ");
  const last = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1);
  return Number(last?.[1]) || Infinity;
})();
setEnvironmentData(OLD_GENERATION_KEY, OLD_GENERATION_MIB);

/**
 * The heap limit of the calling thread. V8's own figure includes the young generation, which cannot
 * hold live data for long, and may have 192 MiB however small the old generation is.
 */
export function heapLimitBytes(): number {
  const usableBytes = (OLD_GENERATION_MIB + YOUNG_GENERATION_MIB_MAX) * 1024 * 1024;
  return Math.min(getHeapStatistics().heap_size_limit, usableBytes);
}

/**
 * Heap growth, in percent of the live size, that triggers a major collection. V8's default is 300.
 */
export const GARBAGE_PERCENT = 60;

export function setHeapGrowth(percent: number): void {
  setFlagsFromString(`--heap-growing-percent=${percent}`);
}

/**
 * Largest function that V8 may inline in a node of a multi-region cluster, in bytes of bytecode.
 * V8's default is 460. The first conflict in a backlog deoptimizes the code that merges changes;
 * with less inlining, recompiling it takes a third less CPU time, and the result is as fast.
 */
const INLINED_BYTECODE_BYTES_MAX = 80;

/**
 * Tunes V8 for all threads, so use it only in a process that this package owns.
 * Call it after the workers have started: changing V8 flags invalidates the code cache of Node's
 * built-in modules.
 *
 * The main thread's young generation is left uncapped. A running heap can be capped only through
 * V8's growth factor, which all threads share, and which would hold the workers' at 1 MiB.
 * @param mergesRegions - whether this node merges changes from other regions
 */
export function tuneV8(mergesRegions: boolean): void {
  setHeapGrowth(GARBAGE_PERCENT);
  // Disable pretenuring: after one large command, V8 would allocate the short-lived objects of all
  // later small commands directly in the old generation.
  setFlagsFromString("--no-allocation-site-pretenuring");
  if (mergesRegions)
    setFlagsFromString(`--max-inlined-bytecode-size=${INLINED_BYTECODE_BYTES_MAX}`);
}
