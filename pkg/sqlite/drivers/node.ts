import type { NodeClient } from "../remote/node-client.js";
import { DRIVERS, type Response, unwrap } from "../remote/protocol.js";
import { closedError } from "../thread.js";
import { call, type DriverCall, type HandleOptions, type Steps } from "./protocol.js";
import { ReplicaFile, type ReplicaFileDeps } from "./replica-file.js";

/**
 * Returns the node that replicates a file; undefined for a file of the real driver.
 * @param isCopy - the file is the destination of a backup, and not a database of the application
 */
export type NodeOf = (filename: string, isCopy?: boolean) => DriverNode | undefined;

interface DriverNodeDeps extends ReplicaFileDeps {
  readonly client: NodeClient;
  /** Called whenever a handle has opened. */
  readonly onOpened?: (() => void) | undefined;
}

/** In the application's thread: runs the procedures of the drivers, whose calls go to the node. */
export class DriverNode {
  readonly file: ReplicaFile;
  readonly #deps: DriverNodeDeps;

  constructor(deps: DriverNodeDeps) {
    this.#deps = deps;
    this.file = new ReplicaFile(deps);
    deps.client.onRecall = (isDisconnected) => this.file.recall(isDisconnected);
  }

  /** Runs the steps without returning to the event loop. */
  block<T>(steps: Steps<T>): T {
    const { client } = this.#deps;
    const { isBlocking } = this.file;
    this.file.isBlocking = true;
    try {
      let step = steps.next();
      while (!step.done)
        step = resume(steps, step.value, client.sendBlocking(DRIVERS, ...step.value));
      return step.value;
    } finally {
      this.file.isBlocking = isBlocking;
    }
  }

  async run<T>(steps: Steps<T>): Promise<T> {
    const { client } = this.#deps;
    let step = steps.next();
    while (!step.done) step = resume(steps, step.value, await client.send(DRIVERS, ...step.value));
    return step.value;
  }

  /** @returns the id of the new handle */
  *open(options: HandleOptions): Steps<number> {
    const handle = this.#deps.client.nextId();
    yield* call("open", handle, options);
    this.#deps.onOpened?.();
    return handle;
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
