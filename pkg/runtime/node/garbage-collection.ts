/**
 * Garbage collection in all threads of the process. V8 collects a heap only when that heap grows,
 * so each thread would keep the garbage of its largest task, and these add up.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMainThread } from "node:worker_threads";
import { ROOM_UP_TO } from "../../base/memory-plan.ts";
import { anonymousBytes, processMemoryPlan } from "./process-memory.ts";
import { onSignal, raiseSignal, sharedCounters, timesRaised } from "./thread-signals.ts";

const ARENA_BYTES = 64 * 1024 * 1024;
const BLOCK_BYTES = 4 * 1024 * 1024;
const POLL_MS = 10;
/** A thread that is still collecting after this many polls is not waited for. */
const POLLS_MAX = 100;

type Collect = (options: { readonly type: string; readonly flavor?: string }) => void;

let exposedGc: Collect | undefined;

const gc: Collect = (options) => {
  if (exposedGc === undefined) setFlagsFromString("--expose-gc");
  exposedGc ??= runInNewContext("gc") as Collect;
  exposedGc(options);
};

/** Keeps an allocation at the end of this thread's arena. */
const pinned: Buffer[] = [];

/** `malloc_trim` skips the free end of an arena, but not free space below an allocation. */
function pinEndOfArena(): void {
  // The blocks are not written, so they take no memory.
  const blocks = Array.from({ length: ARENA_BYTES / BLOCK_BYTES }, () =>
    Buffer.allocUnsafeSlow(BLOCK_BYTES),
  );
  pinned[0] = blocks.at(-1) as Buffer;
}

/** The requests that preceded this thread's last collection. */
let servedRequests = 0;

/** It changes a flag of V8, so use it only in a process that this package owns. */
export function collectThisThread(): void {
  servedRequests = timesRaised("collect");
  pinEndOfArena();
  // An ordinary collection keeps the emptied pages in a pool for each thread.
  gc({ type: "major", flavor: "last-resort" });
  // Dead buffers are freed in the background; the next collection waits for that.
  gc({ type: "minor" });
}

/**
 * A heap keeps the limit that it has computed until its next collection. An ordinary collection is
 * used because it is quick: all threads of all members may run it at once, and delay their heartbeats.
 */
export function renewHeapLimit(): void {
  gc({ type: "major" });
}

/**
 * Makes the calling thread take part in the collections that other threads start: at the end of large
 * writes, and when the process nears its memory budget.
 * @param trim - returns the freed memory to the kernel, which the requesting thread may do too early
 */
export function collectOnRequest(trim?: () => void): void {
  if (!isMainThread) onSignal("end of bulk writes", renewHeapLimit);
  const collecting = sharedCounters()?.collecting;
  if (collecting === undefined) return;
  onSignal("collect", () => {
    if (servedRequests === timesRaised("collect")) return;
    Atomics.add(collecting, 0, 1);
    collectThisThread();
    trim?.();
    // The count may have been reset meanwhile.
    if (Atomics.sub(collecting, 0, 1) <= 0) Atomics.add(collecting, 0, 1);
  });
}

/** Asks the other threads to collect, and collects in this one. */
function startCollection(): void {
  raiseSignal("collect");
  collectThisThread();
}

/**
 * Collects in this thread and in every other that is not busy. It changes a flag of V8, so use it
 * only in a process that this package owns.
 */
export async function collectAllThreads(): Promise<void> {
  startCollection();
  const collecting = sharedCounters()?.collecting;
  if (collecting === undefined) return;
  for (let polls = 0; polls < POLLS_MAX; polls += 1) {
    await sleep(POLL_MS);
    if (Atomics.load(collecting, 0) <= 0) return;
  }
  // A thread that was terminated in its collection must not delay every later one.
  Atomics.store(collecting, 0, 0);
}

/**
 * Starts a collection if growing by this much would take the process close to its memory budget.
 * Call it between the stages of a long task, during which the thread cannot answer requests.
 * @returns whether it collected
 */
export function collectIfTight(growthBytes: number): boolean {
  const plan = processMemoryPlan();
  const isTight =
    plan !== undefined && anonymousBytes() + growthBytes > ROOM_UP_TO * plan.budgetBytes;
  if (isTight) startCollection();
  return isTight;
}
