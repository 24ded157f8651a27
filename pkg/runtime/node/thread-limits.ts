import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import type { ResourceLimits } from "node:worker_threads";

/**
 * What a thread of ours may take. What it makes lives for a batch and dies: a larger young
 * generation makes it no faster, and six of them are most of what a node would weigh.
 */
export const THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 6 };

/** For the one that does the work of two: log and state. */
export const NODE_THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 12 };

/** For one whose batch is hundreds of commands in one: too little made 7 % more work of the whole. */
export const WIDE_THREAD_LIMITS: Readonly<ResourceLimits> = { maxYoungGenerationSizeMb: 24 };

/** Garbage may grow to that part of what is in use before V8 collects it; its own default is 300. */
const GARBAGE_PERCENT = 60;

/** Of each half of the main thread's young generation. V8 itself goes to 16 MiB or more. */
const SEMI_SPACE_BYTES_MAX = 8 * 1024 * 1024;

/**
 * For a process that is ours alone: holds for all its threads, those that run already too. Call it
 * once they do: after it Node's own modules are compiled anew in each thread, not taken from a cache.
 */
export function limitGarbage(): void {
  setFlagsFromString(`--heap-growing-percent=${GARBAGE_PERCENT}`);
  // After one large command V8 would put the objects of all small ones into the old generation.
  setFlagsFromString("--no-allocation-site-pretenuring");
  const options = [...process.execArgv, process.env.NODE_OPTIONS].join(" ");
  if (!/semi[-_]space/.test(options)) limitYoungGeneration();
}

/**
 * No limit can be set on a heap that exists, but its growth can be stopped. An idle heap shrinks and
 * must grow again, and V8 resets the flag when a thread starts: so it is set after each collection.
 */
function limitYoungGeneration(): void {
  new PerformanceObserver(() => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    const bytes = young === undefined ? 0 : young.space_used_size + young.space_available_size;
    setFlagsFromString(`--semi-space-growth-factor=${2 * bytes > SEMI_SPACE_BYTES_MAX ? 1 : 2}`);
  }).observe({ entryTypes: ["gc"] });
}
