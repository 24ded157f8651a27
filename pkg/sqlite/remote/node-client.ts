import { messageOf } from "../../base/message-of.ts";
import { onAbort } from "../../base/on-abort.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { ReplicatorEvent } from "../../replication/replicator.ts";
import type { Cancel, Logger } from "../../runtime/index.ts";
import { type BlockingPort, blockingChannel, receive } from "../blocking-port.ts";
import { invalid } from "../errors.ts";
import {
  type Call,
  type FromNodeThread,
  mapSignals,
  type NodeStatus,
  type Response,
  type ToNodeThread,
  toFailure,
  unwrap,
} from "./protocol.ts";

/** A thread that runs out of memory cannot report its exit, so a blocked caller sends pings. */
const PING_MS = 10_000;
const MISSED_PINGS_MAX = 30;
/** The limit for a query on the port of a `watch`. */
const QUERY_MS_MAX = 60_000;

type Respond = (response: Response) => void;

/**
 * In the application's thread: calls the objects of the node's thread, and can await or block on
 * each call. Only an awaited call keeps the process alive.
 */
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
  /** Called when this thread must close its connections to the file. */
  onRecall: ((isDisconnected?: boolean) => void) | undefined;
  /** Receives the messages about the life of the node, also while this thread is blocked. */
  onOther: ((message: FromNodeThread) => void) | undefined;
  readonly #channel: BlockingPort;
  readonly #logger: Logger;
  readonly #pending = new Map<number, Respond>();
  readonly #subscriptions = new Map<number, Cancel[]>();
  #lastId = 0;
  #awaited = 0;
  #isBlocked = false;
  #failure: ReplicationError | undefined;

  constructor(channel: BlockingPort, logger: Logger) {
    this.#channel = channel;
    this.#logger = logger;
    channel.port.on("message", (message) => this.#onMessage(message)).unref();
  }

  /** Why no call can succeed any more. */
  get failure(): ReplicationError | undefined {
    return this.#failure;
  }

  async call<T>(target: number, method: string, ...args: unknown[]): Promise<T> {
    return unwrap(await this.request(target, method, args));
  }

  request(target: number, method: string, args: readonly unknown[]): Promise<Response> {
    const id = this.nextId();
    return this.#sendWithSignals({ kind: "call", id, target, method, args }).finally(() =>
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
    const call = { kind: "call", id, target, method, args, keeps: true } as const;
    const created = this.#sendWithSignals(call).then(unwrap<T>);
    created.catch(() => this.#unsubscribe(id));
    return { id, created };
  }

  release(id: number): void {
    this.#unsubscribe(id);
    this.post({ kind: "release", id });
  }

  nextId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }

  post(message: ToNodeThread): void {
    this.#channel.port.postMessage(message);
  }

  /** Like `request`, for arguments without a signal. */
  send(target: number, method: string, args: readonly unknown[]): Promise<Response> {
    return this.#await({ kind: "call", id: this.nextId(), target, method, args });
  }

  /** Like `send`, without returning to the event loop. */
  sendBlocking(target: number, method: string, args: readonly unknown[]): Response {
    let response: Response | undefined;
    this.#send({ kind: "call", id: this.nextId(), target, method, args }, (received) => {
      response = received;
    });
    this.#isBlocked = true;
    try {
      for (let missed = 0; response === undefined;) {
        const message = receive<FromNodeThread>(this.#channel, PING_MS);
        missed = message === undefined ? missed + 1 : 0;
        if (message !== undefined) this.#onMessage(message);
        else if (missed > MISSED_PINGS_MAX) this.onThreadLost("it does not respond");
        else this.post({ kind: "ping" });
      }
      return response;
    } finally {
      this.#isBlocked = false;
    }
  }

  callBlocking<T>(target: number, method: string, ...args: unknown[]): T {
    return unwrap(this.sendBlocking(target, method, args));
  }

  /** Sends a message with a port on which `use` can wait. */
  withPort<T>(build: (port: BlockingPort) => ToNodeThread, use: (port: BlockingPort) => T): T {
    if (this.#failure !== undefined) throw this.#failure;
    const [own, other] = blockingChannel();
    try {
      this.#channel.port.postMessage(build(other), [other.port]);
      return use(own);
    } finally {
      own.port.close();
    }
  }

  onThreadLost(cause: string): void {
    if (this.#failure !== undefined) return;
    const reason = `the node's thread failed: ${cause}`;
    const hint = "restart the process; the log holds every acknowledged write";
    const failure = new ReplicationError("STORAGE_FAILED", reason, { hint });
    this.#logger.log("error", "replication_thread_lost", `[sqlite] ${reason}`, { hint });
    this.end(failure);
    this.onOther?.({ kind: "exit", reason });
  }

  /** Fails all pending and future calls. */
  end(failure: ReplicationError): void {
    this.#failure ??= failure;
    this.onRecall?.(true);
    this.status = { ...this.status, isLeader: false };
    // A node that closes has settled its writes. A thread that fails has not.
    const lost =
      failure.code === "CLOSED"
        ? failure
        : new ReplicationError("COMMIT_UNKNOWN", failure.message, failure.details);
    for (const respond of this.#pending.values()) respond(toFailure(lost));
    this.#pending.clear();
  }

  /** The listeners are the application's code, which must not run inside one of its calls. */
  emit(event: ReplicatorEvent): void {
    if (this.#isBlocked) void Promise.resolve().then(() => this.emit(event));
    else for (const listener of this.listeners) listener(event);
  }

  #onMessage(message: FromNodeThread): void {
    if (message.kind === "response") {
      this.#pending.get(message.id)?.(message);
      this.#pending.delete(message.id);
    } else if (message.kind === "status") this.status = message.status;
    else if (message.kind === "recall") this.onRecall?.(message.isDisconnected);
    else if (message.kind === "event") this.emit(message.event);
    else if (message.kind === "log") this.#logger.log(...message.line);
    else if (message.kind === "exit") this.onThreadLost(message.reason);
    else this.onOther?.(message);
  }

  async #sendWithSignals(call: Call): Promise<Response> {
    const { id } = call;
    // A boxed boolean can be sent, and is valid in no argument.
    const toPlaceholder = (signal: unknown): unknown => {
      if (!(signal instanceof AbortSignal)) return undefined;
      const earlier = this.#subscriptions.get(id) ?? [];
      const abort = (): void => this.post({ kind: "abort", id, at: earlier.length });
      this.#subscriptions.set(id, [...earlier, onAbort(signal, abort)]);
      return Object(signal.aborted);
    };
    if (this.#failure !== undefined) throw this.#failure;
    try {
      const args = call.args.map((one) => mapSignals(one, toPlaceholder));
      return await this.#await({ ...call, args });
    } catch (error) {
      throw invalid(`${call.method}() takes only plain data, and was not run: ${messageOf(error)}`);
    }
  }

  async #await(call: Call): Promise<Response> {
    const { port } = this.#channel;
    this.#awaited += 1;
    port.ref();
    try {
      return await new Promise((resolve) => this.#send(call, resolve));
    } finally {
      this.#awaited -= 1;
      if (this.#awaited === 0) port.unref();
    }
  }

  #send(call: Call, respond: Respond): void {
    if (this.#failure !== undefined) respond(toFailure(this.#failure));
    else {
      this.#pending.set(call.id, respond);
      try {
        this.post(call);
      } catch (error) {
        this.#pending.delete(call.id);
        throw error;
      }
    }
  }

  #unsubscribe(id: number): void {
    for (const cancel of this.#subscriptions.get(id) ?? []) cancel();
    this.#subscriptions.delete(id);
  }
}

export function awaitResponse<T>(port: BlockingPort): T {
  const response = receive<Response>(port, QUERY_MS_MAX);
  if (response !== undefined) return unwrap(response);
  const message = `the node's thread did not respond within ${QUERY_MS_MAX / 1_000} s`;
  throw new ReplicationError("LAGGING", message, { hint: "a query may be endless" });
}
