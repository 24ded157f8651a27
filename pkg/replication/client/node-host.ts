import { closeAllInOrder, type JsonValue, type Position, unreachable } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import {
  type ClientResult,
  type ClientWrite,
  type NodeDeps,
  ReplicationNode,
} from "../driver/node.ts";
import {
  applicationErrorsOf,
  type ErrorData,
  fromErrorData,
  ReplicationError,
  toErrorData,
} from "../errors.ts";
import { listenError } from "../listen-error.ts";
import type { MemberRequest } from "../mode/mode.ts";
import type { WaitingCalls } from "../mode/tickets.ts";
import { unpackPayloads } from "../payload.ts";
import type { PeerCredentials } from "../peer-credentials.ts";
import { type Entry, LogError, StateMachineError } from "../ports/index.ts";
import type { FromNode, ToNode, WriteResultData } from "./channel.ts";

type Kind = { readonly kind: string };

export interface HostDeps<State, I extends Kind, E extends Kind>
  extends Omit<NodeDeps<State, I, E>, "listener"> {
  /** Returns this thread's metrics as plain data. */
  readonly readMetrics: () => Promise<JsonValue>;
  /** Replaces the secrets and certificates used with peers. Undefined in standalone mode. */
  readonly renew?: ((proof: PeerCredentials) => Promise<void>) | undefined;
  readonly deliver: (message: FromNode) => void;
}

/**
 * The node's end of a client channel: starts the node, turns client messages into calls on the
 * node, and sends the results back as messages.
 */
export class NodeHost<State, I extends Kind, E extends Kind> {
  readonly #deps: HostDeps<State, I, E>;
  #node: ReplicationNode<State, I, E> | undefined;
  #stopWanted = false;
  /** The requests of other members that the client has yet to respond to. */
  readonly #memberRequests = new Map<number, (result: string | ErrorData) => void>();
  #lastMemberRequest = 0;

  constructor(deps: HostDeps<State, I, E>) {
    this.#deps = deps;
  }

  /** Delivers `started` or `start_failed`; never rejects. */
  async start(): Promise<void> {
    const { deliver } = this.#deps;
    try {
      this.#node = await ReplicationNode.start({
        ...this.#deps,
        listener: {
          onResults: (results) =>
            deliver({ kind: "answers", answers: results.map(toWriteResultData) }),
          onRead: (call, outcome) => deliver(this.#toReadReply(call, outcome)),
          onAdminResult: (call, outcome) => deliver(toAdminReply(call, outcome)),
          onMemberRequest: (request) => this.#requestFromClient(request),
          onEvent: (event) => deliver({ kind: "event", event }),
          onGrace: (ms) => deliver({ kind: "grace", ms }),
          onTimelines: (timelines) => deliver({ kind: "timelines", timelines }),
          onFailure: (error) => deliver({ kind: "failed", error: describeFailure(error) }),
        },
      });
      this.#deps.level?.watch((level) => deliver({ kind: "level", level }));
      const lease = this.#node.readLease.memory;
      deliver({ kind: "started", health: this.#node.health(), lease });
      if (this.#stopWanted) this.onMessage({ kind: "stop" });
    } catch (error) {
      deliver({ kind: "start_failed", error: describeFailure(error) });
      const { stateMachine, log } = this.#deps;
      await closeAllInOrder([() => stateMachine.close(), () => log.close()]).catch(() => {});
      deliver({ kind: "stopped" });
    }
  }

  callsAcknowledgedBy(entries: readonly Entry[]): WaitingCalls | undefined {
    return this.#node?.callsAcknowledgedBy(entries);
  }

  onMessage(message: ToNode): void {
    const node = this.#node;
    if (message.kind === "member_response") {
      this.#memberRequests.get(message.call)?.(message.result);
      this.#memberRequests.delete(message.call);
      return;
    }
    if (node === undefined) {
      if (message.kind === "stop") this.#stopWanted = true;
      return;
    }
    switch (message.kind) {
      case "propose":
        node.propose(toWrites(message));
        return;
      case "read":
        node.read(message.call, message.request);
        return;
      case "order":
        node.administer(message.call, message.order, message.timeout);
        return;
      case "health":
        this.#deps.deliver({ kind: "health", call: message.call, health: node.health() });
        return;
      case "metrics":
        void this.#sendMetrics(message.call);
        return;
      case "renew":
        void this.#renew(message.call, message.proof);
        return;
      case "stop":
        void this.#stop(node);
        return;
      default:
        unreachable(message);
    }
  }

  #toReadReply(call: number, outcome: Position | ReplicationError): FromNode {
    return outcome instanceof ReplicationError
      ? { kind: "refused", call, error: toErrorData(outcome) }
      : { kind: "position", call, position: outcome, lease: this.#node?.readLease.grant() };
  }

  #requestFromClient(request: MemberRequest): Promise<string> {
    this.#lastMemberRequest += 1;
    const call = this.#lastMemberRequest;
    return new Promise((resolve, reject) => {
      this.#memberRequests.set(call, (result) =>
        typeof result === "string" ? resolve(result) : reject(fromErrorData(result)),
      );
      this.#deps.deliver({ kind: "member_request", call, request });
    });
  }

  async #sendMetrics(call: number): Promise<void> {
    const metrics = await this.#deps.readMetrics();
    this.#deps.deliver({ kind: "metrics", call, metrics });
  }

  async #renew(call: number, proof: PeerCredentials): Promise<void> {
    const { deliver, renew } = this.#deps;
    try {
      await renew?.(proof);
      deliver({ kind: "ordered", call, result: null });
    } catch (error) {
      const message = messageOf(error);
      const details = error instanceof ReplicationError ? error.details : {};
      deliver({ kind: "refused", call, error: { code: "INVALID", message, details } });
    }
  }

  async #stop(node: ReplicationNode<State, I, E>): Promise<void> {
    try {
      await node.stop();
      this.#deps.deliver({ kind: "stopped" });
    } catch (error) {
      this.#deps.deliver({ kind: "stopped", error: describeFailure(error) });
    }
  }
}

type Unpacked = { -readonly [Field in keyof ClientWrite]: ClientWrite[Field] };

function toWrites(message: Extract<ToNode, { readonly kind: "propose" }>): ClientWrite[] {
  const { firstCall, packed } = message;
  const writes = unpackPayloads(packed).map(
    (payload, offset): Unpacked => ({
      call: firstCall + offset,
      payload,
      durability: undefined,
      routing: undefined,
      claim: packed.claims?.[offset] ?? undefined,
      timeoutMs: undefined,
    }),
  );
  for (const [at, durability] of packed.wants ?? [])
    (writes[at] as Unpacked).durability = durability;
  for (const [at, routing] of message.routings ?? []) (writes[at] as Unpacked).routing = routing;
  for (const [at, timeoutMs] of message.timeouts ?? [])
    (writes[at] as Unpacked).timeoutMs = timeoutMs;
  return writes;
}

function toAdminReply(call: number, outcome: JsonValue | ReplicationError): FromNode {
  return outcome instanceof ReplicationError
    ? { kind: "refused", call, error: toErrorData(outcome) }
    : { kind: "ordered", call, result: outcome };
}

export function toWriteResultData({ call, result: outcome }: ClientResult): WriteResultData {
  if ("refused" in outcome) return { call, error: toErrorData(outcome.refused) };
  const { result, term, durability } = outcome;
  if (result.ok) {
    const { index, replayed, value } = result;
    return { call, index, term, durability, replayed, value };
  }
  const { code, message, replayed, index } = result;
  if (result.applied) {
    const hint = "do not repeat the write; read the state to see its effect";
    const details = { outcome: "applied", committed: { index, term }, hint } as const;
    return { call, error: { code, message, details } };
  }
  const details = { ...(replayed && { replayed }), ...applicationErrorsOf(result) };
  return { call, error: { code, message, details } };
}

/** Converts any error to `ErrorData`. The hint is kept, but not the stack trace. */
export function describeFailure(thrown: unknown): ErrorData {
  // Other listeners report their own errors, so one that arrives here is the cluster port's.
  const isListening = Object(thrown).code === "EADDRINUSE" || Object(thrown).syscall === "listen";
  const error = isListening ? listenError("cluster", thrown) : thrown;
  if (error instanceof ReplicationError) return toErrorData(error);
  const message = messageOf(error);
  const isDamage = error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
  const damageHint = isDamage ? "nornicctl damage repair" : undefined;
  const hint = error instanceof LogError ? error.details.hint : damageHint;
  const where =
    error instanceof LogError || error instanceof StateMachineError ? `${error.code}: ` : "";
  return { code: "STORAGE_FAILED", message: `${where}${message}`, details: { hint } };
}
