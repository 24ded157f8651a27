import type { NodeClient } from "../remote/node-client.js";
import { DRIVERS, NO_RESPONSE, type Response, unwrap } from "../remote/protocol.js";
import { closedError } from "../thread.js";
import { pipeFiles } from "./pipe/messages.js";
import { PipeClient } from "./pipe/pipe-client.js";
import { call, type DriverCall, type HandleOptions, type Steps } from "./protocol.js";
import { ReplicaFile, type ReplicaFileDeps } from "./replica-file.js";

/**
 * Returns the node that replicates a file; undefined for a file of the real driver.
 * @param isCopy - the file is the destination of a backup, and not a database of the application
 */
export type NodeOf = (filename: string, isCopy?: boolean) => DriverNode | undefined;

interface DriverNodeDeps extends ReplicaFileDeps {
  readonly client: NodeClient;
  readonly pipeDirectory: string;
  /** Called whenever a handle has opened. */
  readonly onOpened?: (() => void) | undefined;
}

/** In the application's thread: runs the procedures of the drivers, whose calls go to the node. */
export class DriverNode {
  readonly file: ReplicaFile;
  readonly #deps: DriverNodeDeps;
  #pipe: PipeClient | "unavailable" | undefined;
  #statements = 0;
  #awaited = 0;
  /** The handle for which `markRead` has not been sent. */
  #unmarked: number | undefined;

  constructor(deps: DriverNodeDeps) {
    this.#deps = deps;
    this.file = new ReplicaFile(deps);
    deps.client.onRecall = (isDisconnected) => {
      if (isDisconnected) this.#closePipe();
      this.file.recall(isDisconnected);
    };
  }

  /** Runs the steps without returning to the event loop. */
  block<T>(steps: Steps<T>): T {
    const { client } = this.#deps;
    const { isBlocking } = this.file;
    this.file.isBlocking = true;
    try {
      let step = steps.next();
      while (!step.done)
        step = resume(steps, step.value, client.sendBlocking(DRIVERS, ...this.#next(step.value)));
      return step.value;
    } finally {
      this.file.isBlocking = isBlocking;
    }
  }

  async run<T>(steps: Steps<T>): Promise<T> {
    const { client } = this.#deps;
    let step = steps.next();
    while (!step.done) {
      this.#awaited += 1;
      const response = client.send(DRIVERS, ...this.#next(step.value));
      step = resume(steps, step.value, await response.finally(() => (this.#awaited -= 1)));
    }
    return step.value;
  }

  /** Sends a call without waiting for its response. */
  tell(...[method, args]: DriverCall): void {
    const { client } = this.#deps;
    client.post({ kind: "call", id: NO_RESPONSE, target: DRIVERS, method, args });
  }

  /** Changes whenever a handle of this thread may make another one yield its lock. NaN during a call. */
  get activity(): number {
    return this.#awaited > 0 ? Number.NaN : this.#statements;
  }

  /** The node needs this only if the transaction does not end with `endRead` before the next call. */
  markRead(handle: number): void {
    this.#unmarked = handle;
  }

  endRead(handle: number): void {
    if (this.#unmarked === handle) this.#unmarked = undefined;
    this.tell("endRead", [handle]);
  }

  #next(next: DriverCall): DriverCall {
    if (this.#unmarked !== undefined) this.tell("markRead", [this.#unmarked]);
    this.#unmarked = undefined;
    if (next[0] === "execute") this.#statements += 1;
    return next;
  }

  /** @returns the id of the new handle */
  *open(options: HandleOptions): Steps<number> {
    const handle = this.#deps.client.nextId();
    yield* call("open", handle, options);
    this.#deps.onOpened?.();
    return handle;
  }

  /** @returns undefined if the thread must not block on the writer, or has no pipe to it */
  *pipe(): Steps<PipeClient | undefined> {
    // The writer may be waiting for the end of a read whose function has called this statement.
    if (!this.file.isBlocking || this.file.isHeld) return undefined;
    if (this.#pipe instanceof PipeClient && this.#pipe.isBroken) this.#closePipe();
    if (this.#pipe === undefined) {
      try {
        const name = yield* call("pipe");
        this.#pipe = name
          ? new PipeClient(pipeFiles(this.#deps.pipeDirectory, name))
          : "unavailable";
      } catch {
        this.#pipe = "unavailable";
      }
    }
    return this.#pipe === "unavailable" ? undefined : this.#pipe;
  }

  #closePipe(): void {
    if (this.#pipe !== "unavailable") this.#pipe?.close();
    this.#pipe = undefined;
  }

  /** Rolls back the open transactions, and closes the node if it runs in this process. */
  *stop(): Steps<void> {
    const { client } = this.#deps;
    if (client.failure !== undefined) return;
    this.file.recall();
    try {
      yield* call("stop");
    } finally {
      client.end(closedError());
      client.post({ kind: "exit" });
    }
  }
}

function resume<T>(
  steps: Steps<T>,
  [method]: DriverCall,
  response: Response,
): IteratorResult<DriverCall, T> {
  try {
    // A node that has stopped has closed every handle.
    if (response.failure !== undefined && method !== "close") unwrap(response);
  } catch (error) {
    return steps.throw(error);
  }
  return steps.next(response.value);
}
