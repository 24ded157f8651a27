import { ReplicationError } from "../../replication/errors.js";
import type { Logger } from "../../runtime/index.js";
import { type BlockingPort, receive } from "../blocking-port.js";
import { type Response, toFailure, unwrap } from "../remote/protocol.js";
import { closedError } from "../thread.js";
import { DRIVER_LIMITS } from "./limits.js";
import {
  call,
  type DriverCall,
  type DriverMessage,
  type DriverRequest,
  type HandleOptions,
  type Steps,
} from "./protocol.js";
import { ReplicaFile, type ReplicaFileDeps } from "./replica-file.js";

/** Returns the node that replicates a file; undefined for a file of the real driver. */
export type NodeOf = (filename: string) => DriverNode | undefined;

interface DriverNodeDeps extends ReplicaFileDeps {
  readonly channel: BlockingPort;
  readonly logger: Logger;
  /** Called when the first handle has opened. */
  readonly onReady?: (() => void) | undefined;
}

/** In the application's thread: calls the node's thread. Only a pending call keeps the process alive. */
export class DriverNode {
  readonly file: ReplicaFile;
  readonly #deps: DriverNodeDeps;
  readonly #pending = new Map<number, (response: Response) => void>();
  #hasOpened = false;
  #lastId = 0;
  #awaited = 0;
  #failure: ReplicationError | undefined;

  constructor(deps: DriverNodeDeps) {
    this.#deps = deps;
    this.file = new ReplicaFile(deps);
    deps.channel.port.on("message", (message) => this.#onMessage(message)).unref();
  }

  /** Runs the steps without returning to the event loop. */
  block<T>(steps: Steps<T>): T {
    const { isBlocking } = this.file;
    this.file.isBlocking = true;
    try {
      let step = steps.next();
      while (!step.done) step = resume(steps, this.#callBlocking(step.value));
      return step.value;
    } finally {
      this.file.isBlocking = isBlocking;
    }
  }

  async run<T>(steps: Steps<T>): Promise<T> {
    let step = steps.next();
    while (!step.done) step = resume(steps, await this.#call(step.value));
    return step.value;
  }

  /** @returns the id of the new handle */
  *open(options: HandleOptions): Steps<number> {
    this.#lastId += 1;
    const handle = this.#lastId;
    yield* call("open", handle, options);
    if (!this.#hasOpened) this.#deps.onReady?.();
    this.#hasOpened = true;
    return handle;
  }

  /** Rolls back the open transactions, and closes the node. */
  *stop(): Steps<void> {
    if (this.#failure !== undefined) return;
    this.file.recall();
    try {
      yield* call("stop");
    } finally {
      this.#end(closedError());
      this.#deps.channel.port.close();
    }
  }

  onThreadLost(cause: string): void {
    if (this.#failure !== undefined) return;
    const reason = `the node's thread failed: ${cause}`;
    const hint = "restart the process; the log holds every acknowledged write";
    this.#deps.logger.log("error", "replication_thread_lost", `[sqlite] ${reason}`, { hint });
    this.#end(new ReplicationError("STORAGE_FAILED", reason, { hint }));
  }

  #end(failure: ReplicationError): void {
    this.#failure ??= failure;
    this.file.recall();
    const lost = new ReplicationError("COMMIT_UNKNOWN", failure.message, failure.details);
    for (const respond of this.#pending.values()) respond(toFailure(lost));
    this.#pending.clear();
  }

  async #call(request: DriverCall): Promise<Response> {
    const { port } = this.#deps.channel;
    this.#awaited += 1;
    port.ref();
    try {
      return await new Promise((resolve) => this.#send(request, resolve));
    } finally {
      this.#awaited -= 1;
      if (this.#awaited === 0) port.unref();
    }
  }

  #callBlocking(request: DriverCall): Response {
    let response: Response | undefined;
    this.#send(request, (received) => {
      response = received;
    });
    for (let missed = 0; response === undefined; ) {
      const message = receive<DriverMessage>(this.#deps.channel, DRIVER_LIMITS.pingMs);
      missed = message === undefined ? missed + 1 : 0;
      if (message !== undefined) this.#onMessage(message);
      else if (missed > DRIVER_LIMITS.missedPingsMax) this.onThreadLost("it does not respond");
      else this.#send(["ping", []], () => {});
    }
    return response;
  }

  #send([method, args]: DriverCall, respond: (response: Response) => void): void {
    if (this.#failure !== undefined) {
      respond(method === "close" ? {} : toFailure(this.#failure));
      return;
    }
    this.#lastId += 1;
    this.#deps.channel.port.postMessage([this.#lastId, method, args] satisfies DriverRequest);
    this.#pending.set(this.#lastId, respond);
  }

  #onMessage(message: DriverMessage): void {
    if (message.kind === "response") {
      this.#pending.get(message.id)?.(message);
      this.#pending.delete(message.id);
    } else if (message.kind === "log") this.#deps.logger.log(...message.line);
    else if (message.kind === "recall") this.file.recall();
    else this.onThreadLost(message.reason);
  }
}

function resume<T>(steps: Steps<T>, response: Response): IteratorResult<DriverCall, T> {
  try {
    if (response.failure !== undefined) unwrap(response);
  } catch (error) {
    return steps.throw(error);
  }
  return steps.next(response.value);
}
