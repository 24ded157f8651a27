import { type JsonValue, type NodeId, parseNodeId, type Term } from "../../base/index.js";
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
import type { HaEffect, HaInput } from "./core/effects.js";

export interface HaOrdersParts {
  readonly self: NodeId;
  /** The id of the member with this name. */
  idOf(name: NodeId): NodeId | undefined;
  /** The name of a member, as shown to operators. */
  nameOf(id: NodeId): NodeId;
  primary(): NodeId | null;
  term(): Term;
  /** Submits a request to the core. */
  ask(question: Question<HaInput>, owner: (answer: Done | Refusal) => void): void;
  call(to: NodeId, message: PeerMessage, action: string): Promise<PeerMessage>;
  /** The handler of a command that is not a single core input; undefined for other actions. */
  work(action: string, args: Args): (() => Promise<JsonValue>) | undefined;
}

type Args = Order["args"];
type Done = Extract<HaEffect, { kind: "done" | "read_ready" }>;

/** Admin commands that are forwarded to the primary from any node. */
const OF_PRIMARY: ReadonlySet<string> = new Set(["switch over", "describe", "verify", "reseed"]);
const FLAGS = ["force", "others_stopped"] as const;

/** Dispatches admin commands, both from operators and from other nodes. */
export class HaOrders {
  readonly #parts: HaOrdersParts;

  constructor(parts: HaOrdersParts) {
    this.#parts = parts;
  }

  begin(order: Order, settle: SettleOrder): void {
    const primary = this.#parts.primary();
    if (!OF_PRIMARY.has(order.action) || primary === this.#parts.self) {
      this.#carryOut(order, settle);
    } else if (primary === null) {
      settle(new ReplicationError("NO_LEADER", "no primary is known", { retryAfterMs: 1_000 }));
    } else {
      const { nameOf, call } = this.#parts;
      const ask = (message: PeerMessage) => call(primary, message, order.action);
      void orderAtLeader(nameOf(primary), order, ask).then(settle);
    }
  }

  /** Runs the command on `node`. Resolves with its result or its error. */
  at(node: NodeId, order: Order): Promise<Outcome> {
    const { self, nameOf, call } = this.#parts;
    if (node === self) return new Promise((settle) => this.#carryOut(order, settle));
    return orderAt(nameOf(node), order, (message) => call(node, message, order.action));
  }

  /** Handles a command sent by another node. */
  answer(message: PeerMessage): Promise<PeerMessage> {
    return answerOrder(message, (order) => this.at(this.#parts.self, order));
  }

  #toOutcome(answer: Done | Refusal): Outcome {
    if ("refused" in answer) return answer.refused;
    if (answer.kind === "read_ready") return { index: answer.index, term: this.#parts.term() };
    const { index, term, already, successor } = answer;
    const facts = {
      ...(already ? { already } : {}),
      ...(successor === undefined ? {} : { successor: this.#parts.nameOf(successor) }),
    };
    return { index, term, ...facts };
  }

  #carryOut({ action, args }: Order, settle: SettleOrder): void {
    try {
      const work = this.#parts.work(action, args);
      if (work !== undefined) {
        work().then(settle, (error: unknown) => settle(toReplicationError(error)));
        return;
      }
      this.#parts.ask(this.#toQuestion(action, args), (answer) => settle(this.#toOutcome(answer)));
    } catch (error) {
      settle(toReplicationError(error));
    }
  }

  #toQuestion(action: string, args: Args): Question<HaInput> {
    if (action === "promote") {
      for (const flag of FLAGS) {
        if (args[flag] !== undefined && typeof args[flag] !== "boolean") {
          throw new ReplicationError("INVALID", `${flag} must be true or false`, { field: flag });
        }
      }
      const [force, othersStopped] = FLAGS.map((flag) => args[flag] === true);
      return {
        kind: "promote",
        force: force === true,
        othersStopped: othersStopped === true,
      };
    }
    if (action === "switch over") {
      const target = args.target === undefined ? null : this.nodeOf(args.target, "target");
      return { kind: "switchover", target };
    }
    if (action === "read index") return { kind: "read" };
    throw new ReplicationError("CONFLICT", `mode ha_standby does not support "${action}"`);
  }

  /** @throws ReplicationError `NOT_FOUND` */
  nodeOf(value: JsonValue | undefined, field: string): NodeId {
    const name = typeof value === "string" ? parseNodeId(value) : undefined;
    const id = name === undefined ? undefined : this.#parts.idOf(name);
    if (id !== undefined) return id;
    const said =
      typeof value === "string" ? `"${value}" is not a node of this pair` : "must be a node name";
    throw new ReplicationError("NOT_FOUND", `${field}: ${said}`, {
      field,
      hint: "name a standby: nornicctl member list",
    });
  }
}
