import { MessageChannel, type Worker } from "node:worker_threads";
import { ReplicationError } from "../replication/index.js";
import type { Logger } from "../runtime/index.js";
import { startThread, threadProgram } from "../runtime/node/index.js";
import type { SchemaDefinition } from "../storage/index.js";
import { CallClient } from "../storage/index.js";
import type {
  Answer,
  Batch,
  Begun,
  Draftwork,
  Part,
  PartFailure,
  QueryHost,
  Replayed,
  Shown,
  StatementText,
  StatementWorld,
  Survey,
  TransactionStart,
} from "./protocol.js";
import type { QueryWorkerData } from "./query-worker.js";

interface Thread {
  readonly worker: Worker;
  readonly calls: CallClient;
}

/** Queries in a thread of their own, which starts with the first one. */
export class ThreadHost implements QueryHost {
  readonly #files: Omit<QueryWorkerData, "port">;
  readonly #logger: Logger;
  #thread: Thread | undefined;
  #closed = false;

  constructor(files: Omit<QueryWorkerData, "port">, logger: Logger) {
    this.#files = files;
    this.#logger = logger;
  }

  run(
    id: number,
    statement: StatementText & StatementWorld,
    start?: TransactionStart,
  ): Promise<Answer<Begun>> {
    if (this.#closed) return Promise.reject(new ReplicationError("CLOSED", "queries have ended"));
    if (start !== undefined) this.#thread ??= this.#start();
    return this.#call("run", id, statement, start);
  }

  fetch(id: number, statement: number): Promise<Answer<Batch>> {
    return this.#call("fetch", id, statement);
  }

  discard(id: number, statement: number): Promise<Answer<Batch>> {
    return this.#call("discard", id, statement);
  }

  proceed(id: number, failure?: PartFailure): Promise<Answer<Part | undefined>> {
    return this.#call("proceed", id, failure);
  }

  changes(id: number): Promise<Answer<Draftwork>> {
    return this.#call("changes", id);
  }

  replay(id: number, shown: readonly Shown[]): Promise<Answer<Replayed>> {
    return this.#call("replay", id, shown);
  }

  survey(constraint: SchemaDefinition): Promise<Answer<Survey>> {
    return this.#call("survey", constraint);
  }

  end(id: number): void {
    this.#thread?.calls.tell("end", [id]);
  }

  /** Lets go of the file, which a restore replaces. */
  async release(): Promise<void> {
    await this.#thread?.calls.call("release", []);
  }

  async close(): Promise<void> {
    this.#closed = true;
    const thread = this.#thread;
    this.#thread = undefined;
    await thread?.worker.terminate();
  }

  #call<T>(method: string, ...args: readonly unknown[]): Promise<T> {
    return this.#thread?.calls.call<T>(method, args) ?? Promise.reject(lost());
  }

  #start(): Thread {
    const { port1, port2 } = new MessageChannel();
    const url = threadProgram("query-worker", import.meta.url);
    const workerData: QueryWorkerData = { ...this.#files, port: port2 };
    const worker = startThread(url, { workerData, transferList: [port2], name: "query" });
    // The port closes before the thread says why it ended: the next query gets a new one at once.
    port1.on("close", () => {
      if (this.#thread === thread) this.#thread = undefined;
      thread.calls.fail(lost());
    });
    const thread: Thread = { worker, calls: new CallClient(port1) };
    worker.on("error", (error) => {
      this.#logger.log("error", "query_thread_lost", `[query] Thread ended: ${error.message}`);
    });
    return thread;
  }
}

/** It ran out of memory, most likely; nothing was written, since only a commit writes. */
function lost(): ReplicationError {
  const message =
    "the queries that ran have ended, since one of them took more memory than there is";
  const hint =
    "ask for less at once: LIMIT, fewer rows to sort or collect, CALL { … } IN TRANSACTIONS";
  return new ReplicationError("OVERLOADED", message, { hint });
}
