import { MessageChannel, type Worker } from "node:worker_threads";
import { ReplicationError } from "../../replication/index.js";
import type { Logger } from "../../runtime/index.js";
import { startThread, THREAD_LIMITS, threadProgram } from "../../runtime/node/index.js";
import { CallClient } from "../../storage/index.js";
import { SQL_LIMITS } from "./limits.js";
import type { SqlWorkerData } from "./sql-worker.js";

/** Where SQL runs: one call after the other, to the methods of `SqlHost`. */
export interface SqlPlace {
  readonly isLost: boolean;
  /** Transactions and statements that live here. */
  held: number;
  call<T>(method: string, ...args: readonly unknown[]): Promise<T>;
  tell(method: string, ...args: readonly unknown[]): void;
  end(): Promise<void>;
}

class SqlThread implements SqlPlace {
  readonly #worker: Worker;
  readonly #calls: CallClient;
  /** Calls under way. */
  busy = 0;
  held = 0;
  isLost = false;

  constructor(path: string, logger: Logger, onEnd: (thread: SqlThread) => void) {
    const { port1, port2 } = new MessageChannel();
    const url = threadProgram("sql-worker", import.meta.url);
    const workerData: SqlWorkerData = { path, port: port2 };
    this.#worker = startThread(url, {
      workerData,
      transferList: [port2],
      name: "sql",
      resourceLimits: THREAD_LIMITS,
    });
    // Before the client of the calls hears of it, who would give another reason.
    port1.on("close", () => {
      this.isLost = true;
      onEnd(this);
      this.#calls.fail(lost());
    });
    this.#calls = new CallClient(port1);
    this.#worker.on("error", (error) => {
      logger.log("error", "sql_thread_lost", `[query] SQL thread ended: ${error.message}`);
    });
  }

  async call<T>(method: string, ...args: readonly unknown[]): Promise<T> {
    this.busy += 1;
    try {
      return await this.#calls.call<T>(method, args);
    } finally {
      this.busy -= 1;
    }
  }

  tell(method: string, ...args: readonly unknown[]): void {
    this.#calls.tell(method, args);
  }

  async end(): Promise<void> {
    await this.#worker.terminate();
  }
}

function lost(): ReplicationError {
  const message = "the statement has ended with its thread";
  return new ReplicationError("OVERLOADED", message, { hint: "ask for less at once" });
}

/** Threads for SQL. The first starts with the first statement, others when all are busy. */
export class SqlThreads {
  readonly #path: string;
  readonly #logger: Logger;
  readonly #threads = new Set<SqlThread>();
  #isClosed = false;

  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
  }

  /** The one with the least to do. */
  pick(): SqlPlace {
    if (this.#isClosed) throw new ReplicationError("CLOSED", "queries have ended");
    const [first] = [...this.#threads].sort((a, b) => a.busy - b.busy || a.held - b.held);
    if (first !== undefined && (first.busy === 0 || this.#threads.size >= SQL_LIMITS.threadsMax))
      return first;
    const thread = new SqlThread(this.#path, this.#logger, (ended) => this.#threads.delete(ended));
    this.#threads.add(thread);
    return thread;
  }

  /** Lets go of the file, which a restore replaces. */
  async release(): Promise<void> {
    await Promise.all([...this.#threads].map((thread) => thread.call("release")));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#threads].map((thread) => thread.end()));
  }
}
