import type { Transferable } from "node:worker_threads";
import { hasField } from "../base/has-field.ts";
import { messageOf } from "../base/message-of.ts";
import type { Arguments, Method, Result } from "../base/methods.ts";
import {
  type ErrorData,
  fromErrorData,
  ReplicationError,
  toErrorData,
} from "../replication/errors.ts";
import { StateMachineError } from "../replication/ports/index.ts";

interface Call {
  /** Matches the reply to the call; undefined for a one-way call. */
  readonly id: number | undefined;
  readonly method: string;
  readonly args: readonly unknown[];
}

type Reply =
  | { readonly id?: undefined; readonly progress: true }
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly error: SerializedError };

/** A serialized error. `StateMachineError` and `ReplicationError` keep their class and code. */
export interface SerializedError {
  readonly kind: "state" | "replication" | "other";
  readonly data: ErrorData | { readonly code: StateMachineError["code"]; readonly message: string };
}

/** The part of a `MessagePort` that calls use. */
export interface CallPort {
  on<Message>(event: string, listener: (message: Message) => void): unknown;
  postMessage(message: unknown, transfer?: readonly Transferable[]): void;
  close(): void;
}

/** A handler's return value, with an action that runs right after the reply has been sent. */
export class ReplyWithFollowUp<Value> {
  readonly value: Value;
  readonly followUp: () => void;

  constructor(value: Value, followUp: () => void) {
    this.value = value;
    this.followUp = followUp;
  }
}

export type Handlers = Readonly<Record<string, (...args: never[]) => unknown>>;

/** Serves RPC calls that arrive on `port`. Synchronous handlers run in order of arrival. */
export function serveCalls(port: CallPort, handlers: Handlers): void {
  port.on("message", (call: Call) => {
    if (call?.method !== undefined) void dispatch(port, handlers, call);
  });
}

async function dispatch(port: CallPort, handlers: Handlers, call: Call): Promise<void> {
  let outcome: unknown;
  try {
    const handler = handlers[call.method] as (...args: readonly unknown[]) => unknown;
    outcome = await handler(...call.args);
    const value = outcome instanceof ReplyWithFollowUp ? outcome.value : outcome;
    if (call.id !== undefined) port.postMessage({ id: call.id, value });
  } catch (error) {
    if (call.id === undefined) throw error;
    port.postMessage({ id: call.id, error: serializeError(error) });
    return;
  }
  if (outcome instanceof ReplyWithFollowUp) outcome.followUp();
}

/** Notifies the `CallClient` at the other end of `port` that a long call is making progress. */
export function sendProgress(port: CallPort): void {
  port.postMessage({ progress: true } satisfies Reply);
}

/** Proxies every call that arrives on `port` to another thread, and relays the replies. */
export function relayCalls<Api>(port: CallPort, to: Remote<Api>): void {
  port.on("message", (call: Call) => {
    const { method } = call;
    const forward = (...args: readonly unknown[]) => (to as CallClient).call(method, args);
    void dispatch(port, { [method]: forward }, call);
  });
}

type Replied<Returned> = Returned extends ReplyWithFollowUp<infer Value> ? Value : Returned;

/** A `CallClient` whose calls the compiler checks against `Api`, the type of the handlers. */
export interface Remote<Api> extends Omit<CallClient, "call" | "tell"> {
  call<Name extends Method<Api>>(
    method: Name,
    args: Arguments<Api, Name>,
    transfer?: Transferable[],
  ): Promise<Replied<Result<Api, Name>>>;
  tell<Name extends Method<Api>>(method: Name, args: Arguments<Api, Name>): void;
}

/** Connects to the handlers that `serveCalls` serves at the other end of `port`. */
export function connectCalls<Api>(port: CallPort): Remote<Api> {
  return new CallClient(port);
}

/** RPC client for another thread. Every call settles, at the latest when that thread exits. */
export class CallClient {
  readonly #port: CallPort;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;
  #failure: Error | undefined;
  /** Called for each `sendProgress` of the other thread. */
  onProgress: (() => void) | undefined;

  constructor(port: CallPort) {
    this.#port = port;
    port.on("message", (reply: Reply) => this.#onReply(reply));
    port.on("close", () =>
      this.fail(new StateMachineError("STORAGE_FAILED", "the worker thread has exited")),
    );
  }

  call<T>(method: string, args: readonly unknown[], transfer: Transferable[] = []): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    this.#lastId += 1;
    const waiting = Promise.withResolvers<unknown>();
    this.#pending.set(this.#lastId, waiting);
    this.#port.postMessage({ id: this.#lastId, method, args } satisfies Call, transfer);
    return waiting.promise as Promise<T>;
  }

  /** Sends a one-way call, whose handler must not fail. Does nothing if the thread has exited. */
  tell(method: string, args: readonly unknown[]): void {
    if (this.#failure === undefined) this.#port.postMessage({ id: undefined, method, args });
  }

  /** Rejects all pending and future calls. The first reason is kept. */
  fail(reason: Error): void {
    this.#failure ??= reason;
    for (const waiting of this.#pending.values()) waiting.reject(this.#failure);
    this.#pending.clear();
  }

  close(): void {
    this.#port.close();
  }

  #onReply(reply: Reply): void {
    if (reply?.id === undefined) {
      if (hasField(reply, "progress")) this.onProgress?.();
      return;
    }
    const waiting = this.#pending.get(reply.id);
    this.#pending.delete(reply.id);
    if ("error" in reply) waiting?.reject(deserializeError(reply.error));
    else waiting?.resolve(reply.value);
  }
}

export function serializeError(error: unknown): SerializedError {
  if (error instanceof StateMachineError) {
    return { kind: "state", data: { code: error.code, message: error.message } };
  }
  if (error instanceof ReplicationError) return { kind: "replication", data: toErrorData(error) };
  const message = messageOf(error);
  return { kind: "other", data: { code: "STORAGE_FAILED", message } };
}

export function deserializeError({ kind, data }: SerializedError): Error {
  if (kind === "replication") return fromErrorData(data as ErrorData);
  return new StateMachineError(data.code as StateMachineError["code"], data.message);
}
