import { InvariantViolation, type NodeId } from "../../base/index.js";
import { messageOf } from "../../base/message-of.js";
import {
  callAdminCommand,
  callLeaderCommand,
  handleAdminCommand,
  sendCommand,
  toReplicationError,
} from "../admin/admin-rpc.js";
import type { AdminCommand, AdminResult, AdminTask, SettleAdminCommand } from "../mode/mode.js";
import type { PeerMessage } from "../ports/index.js";
import { FORMAT_QUERY, type MemberResponse } from "../upgrade/upgrade.js";

export interface AdminRouterDeps {
  readonly self: NodeId;
  leader(): NodeId | null;
  otherMembers(): readonly NodeId[];
  nameOf(id: NodeId): NodeId;
  call(to: NodeId, message: PeerMessage, action: string): Promise<PeerMessage>;
  taskOf(command: AdminCommand): AdminTask | undefined;
  /** Takes the commands that are not tasks. */
  submit(command: AdminCommand, settle: SettleAdminCommand): void;
}

/** Runs admin commands on this node or on other members. Errors are results; nothing rejects. */
export class AdminRouter {
  readonly #deps: AdminRouterDeps;

  constructor(deps: AdminRouterDeps) {
    this.#deps = deps;
  }

  locally(command: AdminCommand, settle: SettleAdminCommand): void {
    const fail = (error: unknown): void => settle(toReplicationError(error));
    try {
      const task = this.#deps.taskOf(command);
      if (task === undefined) this.#deps.submit(command, settle);
      else task().then(settle, fail);
    } catch (error) {
      if (error instanceof InvariantViolation) throw error;
      fail(error);
    }
  }

  /** Runs the command locally if no leader is known. */
  atLeader(command: AdminCommand, settle: SettleAdminCommand): void {
    const { self, nameOf, call } = this.#deps;
    const leader = this.#deps.leader() ?? self;
    const send = (message: PeerMessage) => call(leader, message, command.action);
    if (leader === self) this.locally(command, settle);
    else void callLeaderCommand(nameOf(leader), command, send).then(settle);
  }

  at(node: NodeId, command: AdminCommand): Promise<AdminResult> {
    const { self, nameOf, call } = this.#deps;
    if (node === self) return new Promise((settle) => this.locally(command, settle));
    const send = (message: PeerMessage) => call(node, message, command.action);
    return callAdminCommand(nameOf(node), command, send);
  }

  /** Sends a query that is cheap in every release. Resolves with the reason if no response arrives. */
  probe(node: NodeId): Promise<string | undefined> {
    const send = (message: PeerMessage) => this.#deps.call(node, message, FORMAT_QUERY.action);
    return sendCommand(FORMAT_QUERY, send).then(() => undefined, messageOf);
  }

  /** @returns the response of every other member, with its name */
  atOthers(command: AdminCommand): Promise<readonly MemberResponse[]> {
    const { otherMembers, nameOf } = this.#deps;
    const request = async (id: NodeId): Promise<MemberResponse> => {
      const response = await this.at(id, command);
      return { node: nameOf(id), response };
    };
    return Promise.all(otherMembers().map(request));
  }

  /** Handles a command sent by another node. */
  handle(message: PeerMessage): Promise<PeerMessage> {
    return handleAdminCommand(message, (command) => this.at(this.#deps.self, command));
  }
}
