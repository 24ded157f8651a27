/** Threads that sync files while libuv's pool is congested. Each costs 8 MiB, so none starts earlier. */

import { Worker } from "node:worker_threads";

const { setTimeout } = globalThis;

/** With several threads, the log's sync does not wait for a snapshot's. Further syncs queue. */
const THREADS_MAX = 4;
const IDLE_MS = 60_000;

/** Not a file, because Node.js reads an entry file through the pool. A clone would drop `code`. */
const PROGRAM = `
  const fs = process.getBuiltinModule("fs");
  const { parentPort } = process.getBuiltinModule("worker_threads");
  parentPort.on("message", ([call, fd]) => {
    try {
      fs[call + "Sync"](fd);
      parentPort.postMessage(null);
    } catch (error) {
      parentPort.postMessage({ ...error, message: error.message });
    }
  });`;

export type SyncCall = "fsync" | "fdatasync";

interface Job {
  readonly request: readonly [SyncCall, number];
  readonly result: PromiseWithResolvers<boolean>;
}

const threads = new Set<SyncThread>();
const queue: Job[] = [];

/** @returns false if no thread could run the call */
export function syncInThread(call: SyncCall, fd: number): Promise<boolean> {
  const result = Promise.withResolvers<boolean>();
  queue.push({ request: [call, fd], result });
  dispatch();
  return result.promise;
}

function dispatch(): void {
  while (queue.length > 0) {
    const idle = [...threads].find(({ job }) => job === undefined);
    if (idle === undefined && threads.size >= THREADS_MAX) return;
    const job = queue.shift() as Job;
    try {
      (idle ?? new SyncThread()).run(job);
    } catch {
      // The permission model forbids threads, or the system has none left.
      job.result.resolve(false);
    }
  }
}

class SyncThread {
  job: Job | undefined;
  /** Without the process's options and environment, it loads none of the application's preloads. */
  readonly #worker = new Worker(PROGRAM, {
    name: "sync",
    eval: true,
    execArgv: [],
    env: {},
    resourceLimits: { maxYoungGenerationSizeMb: 1 },
  });
  readonly #idleTimer = setTimeout(() => this.job ?? this.#end(), IDLE_MS).unref();

  constructor() {
    threads.add(this);
    this.#worker.on("message", (failure: Error | null) => this.#onResult(failure));
    this.#worker.on("error", () => this.#end());
  }

  run(job: Job): void {
    this.job = job;
    this.#worker.ref();
    this.#worker.postMessage(job.request);
  }

  #onResult(failure: Error | null): void {
    if (failure === null) this.job?.result.resolve(true);
    else this.job?.result.reject(Object.assign(new Error(failure.message), failure));
    this.job = undefined;
    this.#worker.unref();
    this.#idleTimer.refresh();
    dispatch();
  }

  #end(): void {
    threads.delete(this);
    this.job?.result.resolve(false);
    void this.#worker.terminate();
    dispatch();
  }
}
