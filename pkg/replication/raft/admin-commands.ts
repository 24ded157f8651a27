import { type JsonValue, type NodeId, parseNodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { AdminCommand, AdminResult, SettleAdminCommand } from "../driver/mode.js";
import type { CoreRequest, Refusal } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { MemberChange, RaftEffect, RaftInput } from "./core/effects.js";
import { isRemote, type Membership } from "./core/membership.js";
import { type MemberSettings, PLACE_ACTION, toPlacement } from "./membership/placement.js";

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
  /** Asks a node for its settings. Resolves with undefined if it does not report them. */
  settingsOf(id: NodeId, address: string): Promise<MemberSettings | undefined>;
  membership(): Membership;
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

const LEARNER_SET = "it has cluster.raft.learner (NORNICDB_CLUSTER_RAFT_LEARNER) set";
const OUTSIDE_PRIMARY = "it is outside the primary region";

const ACTIONS: Readonly<Record<string, (args: Args) => CoreRequest<RaftInput>>> = {
  "add member": (args) => ({
    kind: "change_members",
    change: {
      kind: "add",
      id: toId(args.node_id, "node_id"),
      address: toAddress(args.address),
      voter: args.learner !== true,
      placement: toPlacement(args),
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
  [PLACE_ACTION]: (args) => ({
    kind: "change_members",
    change: { kind: "place", id: toId(args.node_id, "node_id"), placement: toPlacement(args) },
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
    const isCatchingUp = error.code === "LAGGING" && command.request.kind === "change_members";
    const isPremature = isCatchingUp || (error.code === "CONFLICT" && isChanging());
    if (isPremature && clock.monotonicMs() < command.untilMs) this.#waiting.push(command);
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
    const change = request.kind === "change_members" ? request.change : undefined;
    if (change?.kind === "add") this.#add(change, settle);
    else if (change?.kind === "promote") this.#promote(change.id, settle);
    else this.begin(request, settle);
  }

  /** Submits a request, and repeats it for a limited time while it is merely premature. */
  begin(request: CoreRequest<RaftInput>, settle: SettleAdminCommand): void {
    const { clock, waitMs } = this.#deps;
    this.#submit({ request, settle, untilMs: clock.monotonicMs() + waitMs });
  }

  /** Adds a node of this cluster's kind. The result says so if it will not get the requested vote. */
  #add(change: Extract<MemberChange, { kind: "add" }>, settle: SettleAdminCommand): void {
    const { probe, settingsOf, membership } = this.#deps;
    const { id, address } = change;
    const probing = probe(id, address);
    if (probing === undefined) {
      this.begin({ kind: "change_members", change }, settle);
      return;
    }
    void Promise.all([probing, settingsOf(id, address)]).then(([reason, settings]) => {
      if (reason !== undefined)
        return settle(new ReplicationError("CONFLICT", `${id} was not added: ${reason}`));
      const placement = settings === undefined ? (change.placement ?? {}) : toPlacement(settings);
      const remote = isRemote(membership(), placement) ? OUTSIDE_PRIMARY : undefined;
      const cause = settings?.learner ? LEARNER_SET : remote;
      const voter = change.voter && cause === undefined;
      this.begin({ kind: "change_members", change: { ...change, placement, voter } }, (result) => {
        const isAsRequested = voter === change.voter || result instanceof ReplicationError;
        settle(isAsRequested ? result : { ...Object(result), stays_learner: cause });
      });
    });
  }

  /** RB-16: refuses a learner that would give the vote up again. */
  #promote(id: NodeId, settle: SettleAdminCommand): void {
    const { settingsOf, membership } = this.#deps;
    const submit = (): void =>
      this.begin({ kind: "change_members", change: { kind: "promote", id } }, settle);
    const learner = membership().learners.find((member) => member.id === id);
    if (learner === undefined) {
      submit();
      return;
    }
    void settingsOf(id, learner.address).then((settings) => {
      if (!(settings?.learner ?? learner.learnerOnly)) return submit();
      const hint = `restart ${id} without that setting, then run nornicctl member promote ${id}`;
      settle(new ReplicationError("CONFLICT", `${id} stays a learner: ${LEARNER_SET}`, { hint }));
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
