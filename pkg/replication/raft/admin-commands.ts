import { type JsonValue, type NodeId, parseNodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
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
import type { RaftEffect, RaftInput } from "./core/effects.js";

export interface RaftAdminCommandsDeps {
  readonly self: NodeId;
  leader(): NodeId | null;
  /** Submits a request, such as a membership change, to the Raft core (the consensus algorithm). */
  submit(request: CoreRequest<RaftInput>, callback: (response: Done | Refusal) => void): void;
  /** True while a membership change is in progress. */
  isChanging(): boolean;
  readonly clock: Clock;
  /** How long a membership change waits for the previous one to finish, in milliseconds. */
  readonly waitMs: number;
  forward(leader: NodeId, message: PeerMessage, action: string): Promise<PeerMessage>;
  /**
   * Returns the handler for an admin command that runs outside the Raft core; undefined for any
   * other command.
   */
  work(command: AdminCommand): (() => Promise<JsonValue>) | undefined;
  /**
   * Returns the result of an admin action that only queries this node; undefined for any other
   * action.
   */
  queryLocal(action: string): JsonValue | undefined;
}

export interface MemberResponse {
  readonly node: NodeId;
  readonly response: AdminResult;
}

type Args = AdminCommand["args"];
type Done = Omit<Extract<RaftEffect, { kind: "done" }>, "kind">;

interface PendingCommand {
  readonly request: CoreRequest<RaftInput>;
  readonly settle: SettleAdminCommand;
  readonly untilMs: number;
}

const ACTIONS: Readonly<Record<string, (args: Args) => CoreRequest<RaftInput>>> = {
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
export class RaftAdminCommands {
  readonly #deps: RaftAdminCommandsDeps;
  /** Membership changes waiting for the one in progress. */
  #waiting: PendingCommand[] = [];

  constructor(deps: RaftAdminCommandsDeps) {
    this.#deps = deps;
  }

  begin(command: AdminCommand, settle: SettleAdminCommand): void {
    const { self, forward } = this.#deps;
    const leader = this.#deps.leader();
    if (leader === null || leader === self) this.#execute(command, settle);
    else {
      const call = (message: PeerMessage) => forward(leader, message, command.action);
      void callLeaderCommand(leader, command, call).then(settle);
    }
  }

  /** Runs the command on `node`. Resolves with the result or the error; never rejects. */
  at(node: NodeId, command: AdminCommand): Promise<AdminResult> {
    const { self, forward } = this.#deps;
    if (node === self) return new Promise((settle) => this.#execute(command, settle));
    return callAdminCommand(node, command, (message) => forward(node, message, command.action));
  }

  /** Runs the command on each of `nodes` except this one. */
  atOthers(nodes: readonly NodeId[], command: AdminCommand): Promise<readonly MemberResponse[]> {
    const others = nodes.filter((node) => node !== this.#deps.self);
    return Promise.all(
      others.map(async (node) => ({ node, response: await this.at(node, command) })),
    );
  }

  /** Handles a command forwarded by another node. */
  handle(message: PeerMessage): Promise<PeerMessage> {
    return handleAdminCommand(message, (command) => this.at(this.#deps.self, command));
  }

  #refused(command: PendingCommand, error: ReplicationError): void {
    const { clock, isChanging } = this.#deps;
    const mayWait = error.code === "CONFLICT" && clock.monotonicMs() < command.untilMs;
    if (mayWait && isChanging()) this.#waiting.push(command);
    else command.settle(error);
  }

  /** Retries the waiting membership changes. */
  tick(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const command of waiting) this.#submit(command);
  }

  #execute({ action, args }: AdminCommand, settle: SettleAdminCommand): void {
    const localResult = this.#deps.queryLocal(action);
    if (localResult !== undefined) {
      settle(localResult);
      return;
    }
    const work = this.#deps.work({ action, args });
    if (work !== undefined) {
      work().then(settle, (error: unknown) => settle(toReplicationError(error)));
      return;
    }
    const make = ACTIONS[action];
    if (make === undefined) {
      settle(new ReplicationError("CONFLICT", `mode raft has no "${action}"`));
      return;
    }
    let request: CoreRequest<RaftInput>;
    try {
      request = make(args);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      settle(error);
      return;
    }
    const { clock, waitMs } = this.#deps;
    this.#submit({ request, settle, untilMs: clock.monotonicMs() + waitMs });
  }

  #submit(command: PendingCommand): void {
    this.#deps.submit(command.request, (response) => {
      if ("refused" in response) this.#refused(command, response.refused);
      else command.settle(toOutcome(response));
    });
  }
}

function toOutcome({ index, term, successor }: Done): AdminResult {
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
