/**
 * Garbage collection in all threads of the process. V8 collects a heap only when that heap grows,
 * so each thread would keep the garbage of its largest task, and these add up.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { BroadcastChannel, isMainThread } from "node:worker_threads";
import { ROOM_UP_TO } from "../../base/memory-plan.js";
import { whenBulkWritesEnd } from "./bulk-writes.js";
import { anonymousBytes, processMemoryPlan } from "./process-memory.js";

const CHANNEL = "nornic-replication:garbage-collection";
const ARENA_BYTES = 64 * 1024 * 1024;
const BLOCK_BYTES = 4 * 1024 * 1024;
const POLL_MS = 10;
/** A thread that is still collecting after this many polls is not waited for. */
const POLLS_MAX = 100;

interface Request {
  readonly sentNs: bigint;
  /** Element 0 counts the threads that are collecting. */
  readonly active: Int32Array;
}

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

/** When this thread last began to collect. */
let collectedNs = 0n;

/** It changes a flag of V8, so use it only in a process that this package owns. */
export function collectThisThread(): void {
  collectedNs = process.hrtime.bigint();
  pinEndOfArena();
  // An ordinary collection keeps the emptied pages in a pool for each thread.
  gc({ type: "major", flavor: "last-resort" });
  // Dead buffers are freed in the background; the next collection waits for that.
  gc({ type: "minor" });
}

/**
 * A heap keeps the limit that it has computed until its next collection. This is the shortest one,
 * because the threads of all members run it at the same point of the log, and answer no heartbeat.
 */
export function renewHeapLimit(): void {
  gc({ type: "major" });
}

/**
 * Makes the calling thread take part in the collections that other threads start.
 * @param trim - returns the freed memory to the kernel, which the requesting thread may do too early
 */
export function collectOnRequest(trim?: () => void): void {
  if (!isMainThread) whenBulkWritesEnd(renewHeapLimit);
  if (processMemoryPlan() === undefined) return;
  const channel = new BroadcastChannel(CHANNEL);
  channel.onmessage = (event) => {
    const { sentNs, active } = (event as { readonly data: Request }).data;
    // Requests accumulate while the thread is busy.
    if (sentNs < collectedNs) return;
    Atomics.add(active, 0, 1);
    collectThisThread();
    trim?.();
    Atomics.sub(active, 0, 1);
  };
  channel.unref();
}

/** Asks the other threads to collect, and collects in this one. */
function startCollection(): Request["active"] {
  const active = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const channel = new BroadcastChannel(CHANNEL);
  channel.postMessage({ sentNs: process.hrtime.bigint(), active } satisfies Request);
  channel.close();
  collectThisThread();
  return active;
}

/**
 * Collects in this thread and in every other that is not busy. It changes a flag of V8, so use it
 * only in a process that this package owns.
 */
export async function collectAllThreads(): Promise<void> {
  const active = startCollection();
  for (let polls = 0; polls < POLLS_MAX; polls += 1) {
    await sleep(POLL_MS);
    if (Atomics.load(active, 0) === 0) return;
  }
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
