import type { NodeId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Clock } from "../../runtime/index.ts";
import { callAdminCommand, callLeaderCommand, sendCommand } from "../admin/admin-rpc.ts";
import { Dispatcher, type DispatcherDeps } from "../admin/dispatcher.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, AdminResult, AdminTimeout } from "../mode/mode.ts";
import { HANDOVER_WAIT_MS } from "../mode/write-gate.ts";
import type { PeerMessage } from "../ports/index.ts";
import { REQUESTS } from "../requests.ts";
import { FORMAT_QUERY, type MemberResponse } from "../upgrade/upgrade.ts";
import { VERIFY_LIMITS } from "../verification/index.ts";
import { LeaderCommands } from "./leader-commands.ts";
import type { PeerTiming } from "./peer-deps.ts";

export interface AdminRouterDeps extends DispatcherDeps {
  readonly clock: Clock;
  readonly timing: PeerTiming;
  readonly self: NodeId;
  leader(): NodeId | null;
  otherMembers(): readonly NodeId[];
  nameOf(id: NodeId): NodeId;
  call(to: NodeId, message: PeerMessage, timeoutMs: number): Promise<PeerMessage>;
  /** Resolves when the transfer of leadership that this node has begun, if any, has ended. */
  transferEnded(): Promise<void>;
}

const POLL_TIMEOUT_MS = 1_000;

/** The dispatcher of a node with peers: it sends each request to the member that its row names. */
export class AdminRouter extends Dispatcher {
  readonly waiting: LeaderCommands;
  readonly #deps: AdminRouterDeps;

  constructor(deps: AdminRouterDeps) {
    super(deps);
    this.#deps = deps;
    this.waiting = new LeaderCommands({
      ...deps,
      leaderWaitMs: deps.timing.leaderWaitMs,
      probe: (node) =>
        sendCommand(FORMAT_QUERY, this.#callTo(node, FORMAT_QUERY)).then(
          () => undefined,
          messageOf,
        ),
      attempt: (command, settle) => void this.#attempt(command).then(settle),
    });
  }

  /** Runs a request of this node's client. */
  submit(command: AdminCommand, timeout: AdminTimeout): Promise<AdminResult> {
    const { action, args } = command;
    const isWaiting =
      typeof args.wait === "boolean"
        ? args.wait
        : (this.rowOf(action)?.waitsForLeader ?? this.#runsOnLeader(action));
    if (!isWaiting) return this.#attempt(command);
    return new Promise((settle) => this.waiting.submit(command, timeout, settle));
  }

  get #isPair(): boolean {
    return this.#deps.host().mode === "ha_standby";
  }

  /** Raft leaves a request that is not meant for a client to the leader, whose release may be newer. */
  #runsOnLeader(action: string): boolean {
    const row = this.rowOf(action);
    return row === undefined || row.from === "peer" ? !this.#isPair : row.runsOnLeader === true;
  }

  #attempt(command: AdminCommand): Promise<AdminResult> {
    if (!this.#runsOnLeader(command.action)) return this.execute(command, true);
    if (!this.#isPair || this.#deps.leader() !== null) return this.atLeader(command);
    const details = { retryAfterMs: 1_000 };
    return Promise.resolve(new ReplicationError("NO_LEADER", "no primary is known", details));
  }

  /** WG-9: a planned change of leader first lets the write gate's open transaction finish. */
  override execute(command: AdminCommand, isFromClient: boolean): Promise<AdminResult> {
    const { host, self, transferEnded } = this.#deps;
    const moves = this.rowOf(command.action)?.movesLeader;
    const isMove = moves === "always" || (moves === "if named" && command.args.node_id === self);
    if (!isMove || !host().view().isLeader) return super.execute(command, isFromClient);
    return new Promise((settle) =>
      host().beforeHandover(async () => {
        settle(await super.execute(command, isFromClient));
        // Some commands respond before their transfer has ended.
        await transferEnded();
      }),
    );
  }

  /** Runs the command locally if no leader is known. */
  atLeader(command: AdminCommand): Promise<AdminResult> {
    const { self, nameOf } = this.#deps;
    const leader = this.#deps.leader() ?? self;
    if (leader === self) return this.execute(command, false);
    return callLeaderCommand(nameOf(leader), command, this.#callTo(leader, command));
  }

  at(node: NodeId, command: AdminCommand): Promise<AdminResult> {
    if (node === this.#deps.self) return this.execute(command, false);
    return callAdminCommand(this.#deps.nameOf(node), command, this.#callTo(node, command));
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

  #callTo(node: NodeId, { action }: AdminCommand): (message: PeerMessage) => Promise<PeerMessage> {
    const { retryMs, callTimeoutMs } = this.#deps.timing;
    const { peerTimeout = "write", movesLeader } = REQUESTS.get(action) ?? {};
    const timeoutMs = {
      write: retryMs + (movesLeader === undefined ? 0 : HANDOVER_WAIT_MS),
      poll: POLL_TIMEOUT_MS,
      call: callTimeoutMs,
      // A standby responds only when it has applied the position.
      read: this.#isPair ? retryMs : callTimeoutMs,
      bulk: 2 * VERIFY_LIMITS.responseMsMax,
    }[peerTimeout];
    return (message) => this.#deps.call(node, message, timeoutMs);
  }
}
