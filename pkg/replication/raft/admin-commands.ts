import { type JsonValue, type NodeId, parseNodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { AdminCommand, AdminResult, SettleAdminCommand } from "../driver/mode.js";
import type { CoreRequest, Refusal } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { RaftEffect, RaftInput } from "./core/effects.js";

export interface RaftAdminCommandsDeps {
  /** Submits a request, such as a membership change, to the Raft core. */
  submit(request: CoreRequest<RaftInput>, callback: (response: Done | Refusal) => void): void;
  /** True while a membership change is in progress. */
  isChanging(): boolean;
  /**
   * Resolves with the reason to refuse a new member, if there is one.
   * @returns undefined if there is nothing to check
   */
  probe(id: NodeId, address: string): Promise<string | undefined> | undefined;
  readonly clock: Clock;
  /** How long a membership change waits for the previous one to finish, in milliseconds. */
  readonly waitMs: number;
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

/** Submits membership changes and leadership transfers to the core. */
export class RaftAdminCommands {
  readonly #deps: RaftAdminCommandsDeps;
  /** Membership changes waiting for the one in progress. */
  #waiting: PendingCommand[] = [];

  constructor(deps: RaftAdminCommandsDeps) {
    this.#deps = deps;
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

  /** @throws ReplicationError if the action is unknown or an argument is invalid */
  execute({ action, args }: AdminCommand, settle: SettleAdminCommand): void {
    const request = Object.hasOwn(ACTIONS, action) ? ACTIONS[action]?.(args) : undefined;
    if (request === undefined)
      throw new ReplicationError("CONFLICT", `mode raft has no "${action}"`);
    const { clock, waitMs, probe } = this.#deps;
    const submit = (): void =>
      this.#submit({ request, settle, untilMs: clock.monotonicMs() + waitMs });
    const change = request.kind === "change_members" ? request.change : undefined;
    const probing = change?.kind === "add" ? probe(change.id, change.address) : undefined;
    if (probing === undefined) submit();
    void probing?.then((reason) => {
      if (reason === undefined) submit();
      else settle(new ReplicationError("CONFLICT", `${args.node_id} was not added: ${reason}`));
    });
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
  const port = /^(?:\[[0-9a-fA-F:]+\]|[^:[\]\s]+):([0-9]{1,5})$/.exec(String(value))?.[1];
  if (typeof value === "string" && Number(port) <= 65_535) return value;
  throw new ReplicationError("INVALID", "address must be host:port", { field: "address" });
}
