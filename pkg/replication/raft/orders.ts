import { type JsonValue, type NodeId, parseNodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { Order, SettleOrder } from "../driver/mode.js";
import {
  answerOrder,
  type Outcome,
  orderAt,
  orderAtLeader,
  toReplicationError,
} from "../driver/node-orders.js";
import type { Question, Refusal } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { PeerMessage } from "../ports/index.js";
import type { RaftEffect, RaftInput } from "./core/effects.js";

export interface RaftOrdersParts {
  readonly self: NodeId;
  leader(): NodeId | null;
  /** Submits a request to the core. */
  ask(question: Question<RaftInput>, owner: (answer: Done | Refusal) => void): void;
  /** True while a membership change is in progress. */
  isChanging(): boolean;
  readonly clock: Clock;
  /** How long a membership change waits for the previous one. */
  readonly waitMs: number;
  forward(leader: NodeId, message: PeerMessage, action: string): Promise<PeerMessage>;
  /** Resolves a command that runs outside the core. Returns undefined for other actions. */
  work(order: Order): (() => Promise<JsonValue>) | undefined;
  /** Answers a query about this node. Returns undefined for other actions. */
  tell(action: string): JsonValue | undefined;
}

export interface MemberAnswer {
  readonly node: NodeId;
  readonly answer: Outcome;
}

type Args = Order["args"];
type Done = Omit<Extract<RaftEffect, { kind: "done" }>, "kind">;

interface OpenOrder {
  readonly question: Question<RaftInput>;
  readonly settle: SettleOrder;
  readonly untilMs: number;
}

const ACTIONS: Readonly<Record<string, (args: Args) => Question<RaftInput>>> = {
  "add member": (args) => ({
    kind: "change_members",
    change: {
      kind: "add",
      id: toId(args.node_id, "node_id"),
      address: toAddress(args.address),
      voter: args.learner !== true,
    },
  }),
  "remove member": (args) => ({
    kind: "change_members",
    change: { kind: "remove", id: toId(args.node_id, "node_id") },
  }),
  "move member": (args) => ({
    kind: "change_members",
    change: {
      kind: "address",
      id: toId(args.node_id, "node_id"),
      address: toAddress(args.address),
    },
  }),
  promote: (args) => ({
    kind: "change_members",
    change: { kind: "promote", id: toId(args.node_id, "node_id") },
  }),
  "demote member": (args) => ({
    kind: "change_members",
    change: { kind: "demote", id: toId(args.node_id, "node_id") },
  }),
  "transfer leadership": (args) => ({
    kind: "transfer",
    target: args.target === undefined || args.target === null ? null : toId(args.target, "target"),
  }),
  "step down": () => ({ kind: "step_down" }),
};

/** Executes admin commands on the leader. Any other node forwards them to it. */
export class RaftOrders {
  readonly #parts: RaftOrdersParts;
  /** Membership changes waiting for the one in progress. */
  #waiting: OpenOrder[] = [];

  constructor(parts: RaftOrdersParts) {
    this.#parts = parts;
  }

  begin(order: Order, settle: SettleOrder): void {
    const { self, forward } = this.#parts;
    const leader = this.#parts.leader();
    if (leader === null || leader === self) this.#carryOut(order, settle);
    else {
      const call = (message: PeerMessage) => forward(leader, message, order.action);
      void orderAtLeader(leader, order, call).then(settle);
    }
  }

  /** Runs the command on `node`. Resolves with the result or the error; never rejects. */
  at(node: NodeId, order: Order): Promise<Outcome> {
    const { self, forward } = this.#parts;
    if (node === self) return new Promise((settle) => this.#carryOut(order, settle));
    return orderAt(node, order, (message) => forward(node, message, order.action));
  }

  /** Runs the command on each of `nodes` except this one. */
  atOthers(nodes: readonly NodeId[], order: Order): Promise<readonly MemberAnswer[]> {
    const others = nodes.filter((node) => node !== this.#parts.self);
    return Promise.all(others.map(async (node) => ({ node, answer: await this.at(node, order) })));
  }

  /** Handles a command forwarded by another node. */
  answer(message: PeerMessage): Promise<PeerMessage> {
    return answerOrder(message, (order) => this.at(this.#parts.self, order));
  }

  #refused(order: OpenOrder, error: ReplicationError): void {
    const { clock, isChanging } = this.#parts;
    const mayWait = error.code === "CONFLICT" && clock.monotonicMs() < order.untilMs;
    if (mayWait && isChanging()) this.#waiting.push(order);
    else order.settle(error);
  }

  /** Retries the waiting membership changes. */
  tick(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const order of waiting) this.#give(order);
  }

  #carryOut({ action, args }: Order, settle: SettleOrder): void {
    const told = this.#parts.tell(action);
    if (told !== undefined) {
      settle(told);
      return;
    }
    const work = this.#parts.work({ action, args });
    if (work !== undefined) {
      work().then(settle, (error: unknown) => settle(toReplicationError(error)));
      return;
    }
    const make = ACTIONS[action];
    if (make === undefined) {
      settle(new ReplicationError("CONFLICT", `mode raft has no "${action}"`));
      return;
    }
    let question: Question<RaftInput>;
    try {
      question = make(args);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      settle(error);
      return;
    }
    const { clock, waitMs } = this.#parts;
    this.#give({ question, settle, untilMs: clock.monotonicMs() + waitMs });
  }

  #give(order: OpenOrder): void {
    this.#parts.ask(order.question, (answer) => {
      if ("refused" in answer) this.#refused(order, answer.refused);
      else order.settle(toOutcome(answer));
    });
  }
}

function toOutcome({ index, term, successor }: Done): Outcome {
  return { index, term, ...(successor === undefined ? {} : { successor }) };
}

export function toId(value: JsonValue | undefined, field: string): NodeId {
  const id = typeof value === "string" ? parseNodeId(value) : undefined;
  if (id !== undefined) return id;
  throw new ReplicationError("INVALID", `${field} must be a node id`, { field });
}

function toAddress(value: JsonValue | undefined): string {
  if (typeof value === "string" && /^(\[[0-9a-fA-F:]+\]|[^:\s]+):[0-9]{1,5}$/.test(value))
    return value;
  throw new ReplicationError("INVALID", "address must be host:port", { field: "address" });
}
