import { type JsonValue, type NodeId, parseNodeId, type Term } from "../../base/index.js";
import type { AdminCommand, SettleAdminCommand } from "../driver/mode.js";
import {
  type AdminResult,
  callAdminCommand,
  callLeaderCommand,
  handleAdminCommand,
  toReplicationError,
} from "../driver/peers/admin-rpc.js";
import type { CoreRequest, Refusal } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { PeerMessage } from "../ports/index.js";
import type { HaEffect, HaInput } from "./core/effects.js";

export interface HaAdminCommandsDeps {
  readonly self: NodeId;
  /** Returns the id of the member with this name; undefined if there is none. */
  idOf(name: NodeId): NodeId | undefined;
  /** The name of a member, as shown to operators. */
  nameOf(id: NodeId): NodeId;
  primary(): NodeId | null;
  term(): Term;
  /**
   * Submits a request to the hot standby protocol's state machine.
   * @param owner - the callback that later receives the result
   */
  ask(request: CoreRequest<HaInput>, owner: (response: Done | Refusal) => void): void;
  call(to: NodeId, message: PeerMessage, action: string): Promise<PeerMessage>;
  /**
   * Returns the handler of an admin command that runs outside the protocol state machine, such as
   * replaying writes lost in a failover; undefined for any other command.
   */
  work(action: string, args: Args): (() => Promise<JsonValue>) | undefined;
}

type Args = AdminCommand["args"];
type Done = Extract<HaEffect, { kind: "done" | "read_ready" }>;

/** Admin commands that are forwarded to the primary from any node. */
const PRIMARY_ACTIONS: ReadonlySet<string> = new Set([
  "switch over",
  "describe",
  "verify",
  "reseed",
  "keep replica",
]);
const FLAGS = ["force", "others_stopped"] as const;

/** Dispatches admin commands, both from operators and from other nodes. */
export class HaAdminCommands {
  readonly #deps: HaAdminCommandsDeps;

  constructor(deps: HaAdminCommandsDeps) {
    this.#deps = deps;
  }

  begin(command: AdminCommand, settle: SettleAdminCommand): void {
    const primary = this.#deps.primary();
    if (!PRIMARY_ACTIONS.has(command.action) || primary === this.#deps.self) {
      this.#execute(command, settle);
    } else if (primary === null) {
      settle(new ReplicationError("NO_LEADER", "no primary is known", { retryAfterMs: 1_000 }));
    } else {
      const { nameOf, call } = this.#deps;
      const send = (message: PeerMessage) => call(primary, message, command.action);
      void callLeaderCommand(nameOf(primary), command, send).then(settle);
    }
  }

  /** Runs the command on `node`. Resolves with its result or its error. */
  at(node: NodeId, command: AdminCommand): Promise<AdminResult> {
    const { self, nameOf, call } = this.#deps;
    if (node === self) return new Promise((settle) => this.#execute(command, settle));
    return callAdminCommand(nameOf(node), command, (message) =>
      call(node, message, command.action),
    );
  }

  /** Handles a command sent by another node. */
  handle(message: PeerMessage): Promise<PeerMessage> {
    return handleAdminCommand(message, (command) => this.at(this.#deps.self, command));
  }

  #toOutcome(response: Done | Refusal): AdminResult {
    if ("refused" in response) return response.refused;
    if (response.kind === "read_ready") return { index: response.index, term: this.#deps.term() };
    const { index, term, already, successor } = response;
    const details = {
      ...(already ? { already } : {}),
      ...(successor === undefined ? {} : { successor: this.#deps.nameOf(successor) }),
    };
    return { index, term, ...details };
  }

  #execute({ action, args }: AdminCommand, settle: SettleAdminCommand): void {
    try {
      const handler = this.#deps.work(action, args);
      if (handler !== undefined) {
        handler().then(settle, (error: unknown) => settle(toReplicationError(error)));
        return;
      }
      this.#deps.ask(this.#toCoreRequest(action, args), (response) =>
        settle(this.#toOutcome(response)),
      );
    } catch (error) {
      settle(toReplicationError(error));
    }
  }

  #toCoreRequest(action: string, args: Args): CoreRequest<HaInput> {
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

  /**
   * Returns the id of the member named by the command argument `value`.
   * @throws ReplicationError `NOT_FOUND` if no member has that name
   */
  nodeOf(value: JsonValue | undefined, field: string): NodeId {
    const name = typeof value === "string" ? parseNodeId(value) : undefined;
    const id = name === undefined ? undefined : this.#deps.idOf(name);
    if (id !== undefined) return id;
    const problem =
      typeof value === "string" ? `"${value}" is not a node of this pair` : "must be a node name";
    throw new ReplicationError("NOT_FOUND", `${field}: ${problem}`, {
      field,
      hint: "name a standby: nornicctl member list",
    });
  }
}
