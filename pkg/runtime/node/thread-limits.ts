import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import type { ResourceLimits } from "node:worker_threads";

/**
 * Default heap limits of a worker thread. Its objects live for one batch of commands, so a larger
 * young generation is no faster. With V8's default size, the young generations of six workers would
 * dominate the node's memory use.
 */
export const THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 6 };

/** Heap limits of the worker that runs both the log and the state machine. */
export const NODE_THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 12 };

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

/** The heap limit of the calling thread. `--max-old-space-size` applies to workers too. */
export function heapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit;
}

/**
 * Heap growth, in percent of the live size, that triggers a major collection. V8's default is 300.
 */
const GARBAGE_PERCENT = 60;

/**
 * Cap on each semi-space of the main thread's young generation. V8 would grow it to 16 MiB or more.
 */
const SEMI_SPACE_BYTES_MAX = 8 * 1024 * 1024;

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
 * @param mergesRegions - whether this node merges changes from other regions
 */
export function tuneV8(mergesRegions: boolean): void {
  setFlagsFromString(`--heap-growing-percent=${GARBAGE_PERCENT}`);
  // Disable pretenuring: after one large command, V8 would allocate the short-lived objects of all
  // later small commands directly in the old generation.
  setFlagsFromString("--no-allocation-site-pretenuring");
  if (mergesRegions) {
    setFlagsFromString(`--max-inlined-bytecode-size=${INLINED_BYTECODE_BYTES_MAX}`);
    // Leave the main thread's young generation uncapped. The cap works through a flag that all
    // threads share, so it would also keep the merging worker's young generation from growing.
    return;
  }
  const options = [...process.execArgv, process.env.NODE_OPTIONS].join(" ");
  if (!/semi[-_]space/.test(options)) limitYoungGeneration();
}

/**
 * Caps the main thread's young generation. A running heap cannot be given a limit, so V8's growth
 * factor is set to 1 once the cap is reached. The factor is set again after every collection,
 * because an idle heap shrinks and must regrow, and V8 resets the flag when a thread starts.
 */
function limitYoungGeneration(): void {
  new PerformanceObserver(() => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    const bytes = young === undefined ? 0 : young.space_used_size + young.space_available_size;
    setFlagsFromString(`--semi-space-growth-factor=${2 * bytes > SEMI_SPACE_BYTES_MAX ? 1 : 2}`);
  }).observe({ entryTypes: ["gc"] });
}
