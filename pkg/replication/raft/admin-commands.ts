import { type JsonValue, type NodeId, parseNodeId } from "../../base/index.ts";
import { sh } from "../../base/shell.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, AdminResult, Handler, SettleAdminCommand } from "../mode/mode.ts";
import type { CoreRequest, Refusal } from "../mode/tickets.ts";
import type { MemberChange, RaftEffect, RaftInput, RegionChange } from "./core/effects.ts";
import { isRemote, type Membership } from "./core/membership.ts";
import { type MemberSettings, toPlacement } from "./membership/placement.ts";

export interface RaftAdminCommandsDeps {
  /** Submits a request, such as a membership change, to the Raft core. */
  submit(request: CoreRequest<RaftInput>, callback: (response: Done | Refusal) => void): void;
  readonly self: NodeId;
  leader(): NodeId | null;
  /** True while a membership change is in progress. */
  isChanging(): boolean;
  /** True while this node is a new leader to which a voter has not responded yet. */
  awaitsVoters(): boolean;
  /**
   * Resolves with the reason to refuse a new member, if there is one.
   * @returns undefined if there is nothing to check
   */
  probe(id: NodeId, address: string): Promise<string | undefined> | undefined;
  /** Asks a node for its settings. Resolves with undefined if it does not report them. */
  settingsOf(id: NodeId, address: string): Promise<MemberSettings | undefined>;
  membership(): Membership;
  readonly clock: Clock;
  /** How long a premature command waits, and a transfer for its successor, in milliseconds. */
  readonly waitMs: number;
}

type Done = Omit<Extract<RaftEffect, { kind: "done" }>, "kind">;

interface PendingCommand {
  readonly request: CoreRequest<RaftInput>;
  readonly settle: SettleAdminCommand;
  readonly untilMs: number;
}

/** A transfer whose leader has stepped down. */
interface EndedTransfer extends PendingCommand {
  readonly done: Done;
}

const idOf = (args: AdminCommand["args"]): NodeId => toId(args.node_id, "node_id");

const LEARNER_SET = "it has cluster.raft.learner (NORNICDB_CLUSTER_RAFT_LEARNER) set";
const OUTSIDE_PRIMARY = "it is outside the primary region";

/** Submits membership changes and leadership transfers to the core. */
export class RaftAdminCommands {
  readonly #deps: RaftAdminCommandsDeps;
  /** Commands that the core has refused as premature. */
  #waiting: PendingCommand[] = [];
  #transfers: EndedTransfer[] = [];

  constructor(deps: RaftAdminCommandsDeps) {
    this.#deps = deps;
  }

  #refused(command: PendingCommand, error: ReplicationError): void {
    const { clock, isChanging, awaitsVoters } = this.#deps;
    const isCatchingUp = error.code === "LAGGING" && command.request.kind === "change_members";
    const lacksVoter = error.code === "NO_QUORUM" || error.code === "INVALID";
    const isPremature =
      isCatchingUp || (error.code === "CONFLICT" && isChanging()) || (lacksVoter && awaitsVoters());
    if (isPremature && clock.monotonicMs() < command.untilMs) this.#waiting.push(command);
    else command.settle(error);
  }

  /** Retries the waiting commands, and reports the transfers whose outcome is known. */
  tick(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const command of waiting) this.#submit(command);
    for (const transfer of this.#transfers.splice(0)) {
      const result = this.#outcomeOf(transfer);
      if (result === undefined) this.#transfers.push(transfer);
      else transfer.settle(result);
    }
  }

  /** The core ends a transfer when leadership ends, which another node's election also causes. */
  #outcomeOf({ request, done, untilMs }: EndedTransfer): AdminResult | undefined {
    const { self, clock } = this.#deps;
    const leader = this.#deps.leader();
    if (leader === null) {
      if (clock.monotonicMs() < untilMs) return undefined;
      const message = `${self} has stepped down, but knows no successor yet`;
      return new ReplicationError("COMMIT_UNKNOWN", message, { hint: "nornicctl explain leader" });
    }
    const target = request.kind === "transfer" ? request.target : null;
    const isFulfilled = target === null ? leader !== self : leader === target;
    if (isFulfilled) return toOutcome({ ...done, successor: leader });
    return new ReplicationError("NO_LEADER", `${leader} was elected instead of ${done.successor}`);
  }

  readonly handlers = {
    "add member": (args) =>
      this.#add({
        kind: "add",
        id: idOf(args),
        address: toAddress(args.address),
        voter: args.learner !== true,
        placement: toPlacement(args),
      }),
    "remove member": (args) => this.change({ kind: "remove", id: idOf(args) }),
    "move member": (args) =>
      this.change({ kind: "address", id: idOf(args), address: toAddress(args.address) }),
    "place member": (args) =>
      this.change({ kind: "place", id: idOf(args), placement: toPlacement(args) }),
    "promote member": (args) => this.#promote(idOf(args)),
    "demote member": (args) => this.change({ kind: "demote", id: idOf(args) }),
    "transfer leadership": ({ target = null }) =>
      this.#begin({ kind: "transfer", target: target === null ? null : toId(target, "target") }),
    "step down": () => this.#begin({ kind: "step_down" }),
  } satisfies Record<string, Handler>;

  change(change: MemberChange | RegionChange): Promise<AdminResult> {
    return this.#begin({ kind: "change_members", change });
  }

  /** Submits a request, and repeats it for a limited time while it is merely premature. */
  #begin(request: CoreRequest<RaftInput>): Promise<AdminResult> {
    const untilMs = this.#deps.clock.monotonicMs() + this.#deps.waitMs;
    return new Promise((settle) => this.#submit({ request, settle, untilMs }));
  }

  /** Adds a node of this cluster's kind. The result says so if it will not get the requested vote. */
  async #add(change: Extract<MemberChange, { kind: "add" }>): Promise<AdminResult> {
    const { probe, settingsOf, membership } = this.#deps;
    const { id, address } = change;
    const probing = probe(id, address);
    if (probing === undefined) return this.change(change);
    const [reason, settings] = await Promise.all([probing, settingsOf(id, address)]);
    if (reason !== undefined)
      return new ReplicationError("CONFLICT", `${id} was not added: ${reason}`);
    const placement = settings === undefined ? (change.placement ?? {}) : toPlacement(settings);
    const remote = isRemote(membership(), placement) ? OUTSIDE_PRIMARY : undefined;
    const cause = settings?.learner ? LEARNER_SET : remote;
    const voter = change.voter && cause === undefined;
    const result = await this.change({ ...change, placement, voter });
    const isAsRequested = voter === change.voter || result instanceof ReplicationError;
    return isAsRequested ? result : { ...Object(result), stays_learner: cause };
  }

  /** RB-16: refuses a learner that would give the vote up again. */
  async #promote(id: NodeId): Promise<AdminResult> {
    const { settingsOf, membership } = this.#deps;
    const learner = membership().learners.find((member) => member.id === id);
    const settings = learner && (await settingsOf(id, learner.address));
    if (!(settings?.learner ?? learner?.learnerOnly)) return this.change({ kind: "promote", id });
    const hint = `restart ${id} without that setting, then run ${sh`nornicctl member promote ${id}`}`;
    return new ReplicationError("CONFLICT", `${id} stays a learner: ${LEARNER_SET}`, { hint });
  }

  #submit(command: PendingCommand): void {
    this.#deps.submit(command.request, (response) => {
      if ("refused" in response) this.#refused(command, response.refused);
      else if (response.successor === undefined) command.settle(toOutcome(response));
      else {
        const untilMs = this.#deps.clock.monotonicMs() + this.#deps.waitMs;
        this.#transfers.push({ ...command, done: response, untilMs });
      }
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
