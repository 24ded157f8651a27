import type { Worker } from "node:worker_threads";
import { type Deferred, deferred } from "../../base/index.js";
import { messageOf } from "../../base/message-of.js";
import { onAbort } from "../../base/on-abort.js";
import { ReplicationError } from "../../replication/errors.js";
import type { ReplicatorEvent } from "../../replication/replicator.js";
import type { Cancel } from "../../runtime/index.js";
import { type BlockingPort, blockingChannel, receive } from "../blocking-port.js";
import { invalid } from "../errors.js";
import {
  type Call,
  type FromNodeThread,
  mapSignals,
  type NodeStatus,
  type Response,
  type ToNodeThread,
  toFailure,
  unwrap,
} from "./protocol.js";

/** A blocked thread cannot observe that the node's thread has exited. */
const BLOCKING_CALL_MS_MAX = 60_000;

/** In the application's thread: calls the objects of the node's thread. */
export class NodeClient {
  readonly listeners = new Set<(event: ReplicatorEvent) => void>();
  status: NodeStatus = {
    version: 1,
    isLeader: false,
    leaderId: null,
    leaderAddr: null,
    adminUrl: null,
    hranaUrl: null,
  };
  /** Called when this thread must close its connection to the file. */
  onRecall: (() => void) | undefined;
  readonly #worker: Worker;
  readonly #pending = new Map<number, Deferred<Response>>();
  readonly #subscriptions = new Map<number, Cancel[]>();
  #lastId = 0;
  #hasStopped = false;
  #failure: ReplicationError | undefined;

  constructor(worker: Worker) {
    this.#worker = worker;
  }

  async call<T>(target: number, method: string, ...args: unknown[]): Promise<T> {
    return unwrap(await this.request(target, method, args));
  }

  request(target: number, method: string, args: readonly unknown[]): Promise<Response> {
    const id = this.nextId();
    return this.#send({ kind: "call", id, target, method, args }).finally(() =>
      this.#unsubscribe(id),
    );
  }

  /** Calls a method whose result stays in the node's thread until `release(id)`. */
  create<T>(
    target: number,
    method: string,
    ...args: unknown[]
  ): { id: number; created: Promise<T> } {
    const id = this.nextId();
    const created = this.#send({ kind: "call", id, target, method, args, keeps: true }).then(
      unwrap<T>,
    );
    created.catch(() => this.#unsubscribe(id));
    return { id, created };
  }

  release(id: number): void {
    this.#unsubscribe(id);
    this.#worker.postMessage({ kind: "release", id } satisfies ToNodeThread);
  }

  nextId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }

  callBlocking<T>(target: number, method: string, ...args: unknown[]): T {
    const id = this.nextId();
    return this.withPort(
      (port) => ({ kind: "call", id, target, method, args, port }),
      awaitResponse<T>,
    );
  }

  /** Sends a message with a port on which `use` can wait. */
  withPort<T>(build: (port: BlockingPort) => ToNodeThread, use: (port: BlockingPort) => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    const [own, other] = blockingChannel();
    try {
      this.#worker.postMessage(build(other), [other.port]);
      return use(own);
    } finally {
      own.port.close();
    }
  }

  onMessage(message: FromNodeThread): void {
    if (message.kind === "status") this.status = message.status;
    else if (message.kind === "recall") this.onRecall?.();
    else if (message.kind === "event")
      for (const listener of this.listeners) listener(message.event);
    else if (message.kind === "response") {
      this.#pending.get(message.id)?.resolve(message);
      this.#pending.delete(message.id);
    }
  }

  /** The thread of a stopped node still reports the cause, but does not keep the process alive. */
  onStopped(): void {
    this.#hasStopped = true;
    if (this.#pending.size === 0 && this.#failure === undefined) this.#worker.unref();
  }

  /** Fails all pending and future calls. */
  end(failure: ReplicationError): void {
    this.#failure ??= failure;
    this.onRecall?.();
    this.status = { ...this.status, isLeader: false };
    // A node that closes has settled its writes. A thread that fails has not.
    const lost =
      failure.code === "CLOSED"
        ? failure
        : new ReplicationError("COMMIT_UNKNOWN", failure.message, failure.details);
    for (const response of this.#pending.values()) response.resolve(toFailure(lost));
    this.#pending.clear();
  }

  async #send(call: Call): Promise<Response> {
    if (this.#failure !== undefined) throw this.#failure;
    const { id } = call;
    // A boxed boolean can be sent, and is valid in no argument.
    const toPlaceholder = (signal: unknown): unknown => {
      if (!(signal instanceof AbortSignal)) return undefined;
      const earlier = this.#subscriptions.get(id) ?? [];
      const abort = (): void =>
        this.#worker.postMessage({ kind: "abort", id, at: earlier.length } satisfies ToNodeThread);
      this.#subscriptions.set(id, [...earlier, onAbort(signal, abort)]);
      return Object(signal.aborted);
    };
    try {
      this.#worker.postMessage({
        ...call,
        args: call.args.map((one) => mapSignals(one, toPlaceholder)),
      });
    } catch (error) {
      throw invalid(`${call.method}() takes only plain data, and was not run: ${messageOf(error)}`);
    }
    const response = deferred<Response>();
    this.#pending.set(id, response);
    if (this.#hasStopped) this.#worker.ref();
    return response.promise;
  }

  #unsubscribe(id: number): void {
    for (const cancel of this.#subscriptions.get(id) ?? []) cancel();
    this.#subscriptions.delete(id);
  }
}

export function awaitResponse<T>(port: BlockingPort): T {
  const response = receive<Response>(port, BLOCKING_CALL_MS_MAX);
  if (response !== undefined) return unwrap(response);
  const message = `the node's thread did not respond within ${BLOCKING_CALL_MS_MAX / 1_000} s`;
  throw new ReplicationError("LAGGING", message, { hint: "a query may be endless" });
}
