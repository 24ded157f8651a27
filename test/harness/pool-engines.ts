import { isMainThread, threadId } from "node:worker_threads";
import { ReplicationError } from "../../pkg/replication/index.ts";
import { type EngineContext, serveEngines } from "../../pkg/threads/index.ts";

/** Indexes into a control array, which a test shares with one call. */
export const CONTROL = { stop: 0, iterations: 1, thread: 2, returned: 3 } as const;

/** An engine whose calls run until the test stops them, for tests of the worker pool. */
export class TestEngine {
  readonly #context: EngineContext<null>;
  readonly #log: string[] = [];
  #depth = 0;

  constructor(context: EngineContext<null>) {
    this.#context = context;
  }

  /** The thread, and the number of calls that this one is nested in. */
  locate(): { readonly thread: number; readonly depth: number } {
    return { thread: threadId, depth: this.#depth };
  }

  slot(): number {
    return this.#context.slot;
  }

  append(word: string): readonly string[] {
    this.#log.push(word);
    return this.#log;
  }

  async later(word: string): Promise<string> {
    await new Promise((resolve) => setTimeout(resolve, 1));
    if (word === "") this.fail();
    return word;
  }

  fail(): never {
    throw new ReplicationError("LAGGING", "refused by the test engine", { retryAfterMs: 7 });
  }

  exit(): void {
    process.exit(1);
  }

  async exhaustHeapLater(): Promise<never> {
    await this.later("start");
    const arrays: number[][] = [];
    for (;;) arrays.push(new Array(10_000).fill(0));
  }

  /** Ignores the cancel flag. */
  spin(control: Int32Array, hasCheckpoints = true): string {
    this.#depth += 1;
    Atomics.store(control, CONTROL.thread, threadId);
    try {
      // Sleeping keeps the thread as busy as computing does, without loading the machine.
      while (Atomics.wait(control, CONTROL.stop, 0, 1) === "timed-out") {
        Atomics.add(control, CONTROL.iterations, 1);
        if (hasCheckpoints) this.#context.checkpoint();
      }
      return "stopped";
    } finally {
      this.#depth -= 1;
      this.#log.push("spin returned");
      Atomics.store(control, CONTROL.returned, 1);
    }
  }

  /** Runs in time slices, and counts them. */
  slices(control: Int32Array): Promise<string> {
    Atomics.store(control, CONTROL.thread, threadId);
    const { promise, resolve } = this.#context.deferResult<string>();
    const slice = () => {
      Atomics.add(control, CONTROL.iterations, 1);
      if (Atomics.wait(control, CONTROL.stop, 0, 1) !== "timed-out") resolve("stopped");
      else this.#context.timers.soon(slice);
    };
    slice();
    return promise;
  }
}

export interface TestEngines {
  readonly first: TestEngine;
  readonly second: TestEngine;
}

if (!isMainThread) {
  const load = async (context: EngineContext<null>) => new TestEngine(context);
  serveEngines<TestEngines, null>({ first: load, second: load });
}
