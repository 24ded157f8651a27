import { type Response, unwrap } from "../remote/protocol.ts";
import { closedError } from "../replica/thread.ts";
import { NodeChannel, type NodeChannelDeps } from "./node-channel.ts";
import type { PipeClient } from "./pipe/pipe-client.ts";
import { call, type DriverCall, type HandleOptions, type Steps } from "./protocol.ts";
import { ReplicaFile, type ReplicaFileDeps } from "./replica-file.ts";
import { isInsideCall } from "./termination.ts";

/**
 * Returns the node that replicates a file; undefined for a file of the real driver.
 * @param isCopy - the file is the destination of a backup, and not a database of the application
 */
export type NodeOf = (filename: string, isCopy?: boolean) => DriverNode | undefined;

interface DriverNodeDeps extends ReplicaFileDeps, NodeChannelDeps {
  /** Called whenever a handle has opened. */
  readonly onOpened?: (() => void) | undefined;
}

/** In the application's thread: runs the procedures of the drivers, whose calls go to the node. */
export class DriverNode {
  readonly file: ReplicaFile;
  readonly channel: NodeChannel;
  readonly #deps: DriverNodeDeps;
  /** The arguments of a `markRead` that has not been sent. */
  #unmarked: readonly [handle: number, index: number] | undefined;

  constructor(deps: DriverNodeDeps) {
    this.#deps = deps;
    this.file = new ReplicaFile(deps);
    this.channel = new NodeChannel(deps);
    deps.client.onRecall = (isDisconnected) => {
      if (isDisconnected) this.channel.onDisconnected();
      if (this.file.isHeld && !isInsideCall()) this.file.abandonReads();
      this.file.recall(isDisconnected);
    };
  }

  /** Runs the steps without returning to the event loop. */
  block<T>(steps: Steps<T>): T {
    const { isBlocking } = this.file;
    this.file.isBlocking = true;
    try {
      let step = steps.next();
      while (!step.done)
        step = resume(steps, step.value, this.channel.block(...this.#next(step.value)));
      return step.value;
    } finally {
      this.file.isBlocking = isBlocking;
    }
  }

  async run<T>(steps: Steps<T>): Promise<T> {
    this.recover();
    let step = steps.next();
    while (!step.done)
      step = resume(steps, step.value, await this.channel.send(...this.#next(step.value)));
    return step.value;
  }

  /** Releases what a terminated call has left. Call before a call of the application begins. */
  recover(): void {
    const { file } = this;
    if (!(file.isHeld || file.isBlocking) || isInsideCall()) return;
    if (file.isHeld) file.abandonReads();
    if (file.isBlocking) this.channel.replacePipes();
    file.isBlocking = false;
  }

  /** The node needs this only if the transaction does not end with `endRead` before the next call. */
  markRead(handle: number, index: number): void {
    this.#sendMark();
    this.#unmarked = [handle, index];
  }

  endRead(handle: number): void {
    this.channel.tell("endRead", [handle]);
    if (this.#unmarked?.[0] === handle) this.#unmarked = undefined;
  }

  #next(next: DriverCall): DriverCall {
    this.#sendMark();
    return next;
  }

  #sendMark(): void {
    if (this.#unmarked !== undefined) this.channel.tell("markRead", this.#unmarked);
    this.#unmarked = undefined;
  }

  /** @returns the id of the new handle */
  *open(options: HandleOptions): Steps<number> {
    const handle = this.#deps.client.nextId();
    if (!options.isBlocking) this.channel.useOnlyLink();
    yield* call("open", handle, options);
    this.#deps.onOpened?.();
    return handle;
  }

  /** @returns undefined if the thread must not block on the writer, or has no pipe to it */
  writerPipe(): PipeClient | undefined {
    // The writer may be waiting for the end of a read whose function has called this statement.
    return this.file.isBlocking && !this.file.isHeld ? this.channel.writerPipe() : undefined;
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
