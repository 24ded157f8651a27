import type { JsonValue, LogIndex, NodeId, Position } from "../../../base/index.js";
import type { Cancel, Clock, Timers } from "../../../runtime/index.js";
import type { LogState } from "../../core/state.js";
import type { NodeDiagnostics } from "../../diagnostics.js";
import { ReplicationError } from "../../errors.js";
import type { FailoverLog } from "../../failover-log.js";
import {
  type ContentCheck,
  type Entry,
  MessageType,
  type PeerConnection,
  type PeerMessage,
} from "../../ports/index.js";
import { CatchUp, type ReplicaPosition } from "../../progress/index.js";
import type { Divergence } from "../../replicator.js";
import type { SnapshotTransfers } from "../../snapshot/index.js";
import type { Upgrade } from "../../upgrade/index.js";
import type { Verification, VerificationHost } from "../../verification/index.js";
import type { AdminCommand, ModeHost, SettleAdminCommand } from "../mode.js";
import type { CoreRequest, Refusal, Write } from "../tickets.js";
import { COORDINATE_ACTION } from "../write-gate.js";
import { type AdminResult, callLeaderCommand, handleAdminCommand } from "./admin-rpc.js";
import { CALL_MEMBERS, callMembers, type MemberCall, type NamedPeer } from "./member-requests.js";
import { TickClock } from "./tick-clock.js";

/** Interval of periodic housekeeping, such as expiring peer requests, in milliseconds. */
const SLOW_TICK_MS = 100;

export interface PeerModeDeps {
  readonly own: { readonly id: NodeId };
  readonly failovers: FailoverLog;
  readonly clock: Clock;
  readonly timers: Timers;
  /** The mode's timing parameters, in milliseconds. */
  readonly timing: {
    /** Tick length. */
    readonly tickMs: number;
    /** An event loop stall longer than this revokes the leader's lease. */
    readonly stallMs: number;
    /** How long a leader that is shutting down waits for another node to take over. */
    readonly handOverMs: number;
  };
}

type PeerState = LogState & { readonly lead: { readonly readyIndex: LogIndex } | null };
type TickInput = { readonly kind: "tick" } | { readonly kind: "stalled" };

/**
 * Base class of the replication modes that have peers. It sends timer ticks to the mode's protocol
 * state machine (the core), and provides peer calls, replica verification (comparing the nodes'
 * data), data format upgrades and diagnostics.
 */
export abstract class PeerMode<State extends PeerState, I> {
  readonly #deps: PeerModeDeps;
  readonly #ticks: TickClock;
  readonly #catchUp = new CatchUp();
  #host: ModeHost<State, I | TickInput> | undefined;
  #slowMs: number;
  #ticking: Cancel | undefined;
  #closing: Promise<void> | undefined;

  protected abstract readonly verification: Verification;
  protected abstract readonly upgrade: Upgrade;
  protected abstract readonly adminCommands: {
    at(node: NodeId, command: AdminCommand): Promise<AdminResult>;
  };

  protected constructor(deps: PeerModeDeps) {
    const { clock, timing } = deps;
    this.#deps = deps;
    this.#ticks = new TickClock({ clock, ...timing });
    this.#slowMs = clock.monotonicMs();
  }

  /** The leader known to this node. */
  protected abstract leader(): NodeId | null;
  protected abstract connection(id: NodeId): PeerConnection | undefined;
  /** The other members, with the names under which clients know them. */
  protected abstract namedPeers(): readonly NamedPeer[];
  protected abstract snapshots(): SnapshotTransfers | undefined;
  /**
   * Returns the voters and learners that replica verification compares. Only voters count toward a
   * majority.
   */
  protected abstract verifiedMembers(): ReturnType<VerificationHost["members"]>;
  protected abstract position(): ReplicaPosition;
  /** Propagates the core's new state to the mode's other components after a step. */
  protected abstract onStateChange(): void;
  protected abstract onTick(nowMs: number): void;
  protected abstract onSlowTick(nowMs: number): void;
  /** Closes the mode's components, starting with its peer connections. */
  protected abstract closeComponents(): Promise<void>;

  bind(host: ModeHost<State, I>): void {
    this.#host = host;
  }

  protected bound(): ModeHost<State, I> {
    if (this.#host === undefined) throw new ReplicationError("NO_LEADER", "the node is starting");
    return this.#host;
  }

  protected input(input?: I): void {
    if (this.#closing !== undefined) return;
    this.#advanceTime();
    if (input !== undefined) this.bound().input(input);
    this.#observe();
    this.onStateChange();
  }

  #observe(): void {
    this.#catchUp.observe(this.position(), this.#deps.clock.monotonicMs());
  }

  /** RB-15: why this node's state is not recent enough to serve clients; null when it is. */
  protected catchingUp(): string | null {
    this.#observe();
    const reason = this.#catchUp.reason(this.#deps.clock.monotonicMs());
    return reason ?? this.verification.quarantine()?.message ?? null;
  }

  /** Whether the entry was committed before this node came into contact with its leader. */
  protected isReplayed(index: LogIndex): boolean {
    return index <= (this.#catchUp.target ?? 0);
  }

  /** Proposes writes to the local core. */
  protected append(writes: readonly Write[]): void {
    if (this.#closing !== undefined) return;
    this.#advanceTime();
    this.bound().append(writes);
    this.onStateChange();
  }

  /**
   * FC-060: sends the core the elapsed ticks, or reports an event loop stall. Runs before every
   * other input, so that the core never relies on an expired lease.
   */
  #advanceTime(): void {
    const ticks = this.#ticks.advance();
    const host: ModeHost<State, I | TickInput> = this.bound();
    if (ticks === "stalled") host.input({ kind: "stalled" });
    else for (let tick = 0; tick < ticks; tick += 1) host.input({ kind: "tick" });
  }

  /**
   * Submits a read or an admin request to the core under a new ticket, the number that matches the
   * core's response to its callback.
   */
  protected submitRequest<T>(
    request: CoreRequest<I>,
    callback: (result: T | Refusal) => void,
  ): void {
    this.input({ ...request, ticket: this.bound().tickets.issue(callback) } as I);
  }

  /** Starts the tick timer and the background work that involves peers. */
  protected begin(): void {
    this.verification.start();
    this.#ticks.restart();
    this.onStateChange();
    this.snapshots()?.start();
    this.#deps.failovers.recordStart(this.bound().state().hard.term);
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    const { timers, timing, clock } = this.#deps;
    this.#ticking = timers.after(timing.tickMs, () => {
      this.input();
      const nowMs = clock.monotonicMs();
      this.onTick(nowMs);
      if (nowMs - this.#slowMs >= SLOW_TICK_MS) {
        this.#slowMs = nowMs;
        this.snapshots()?.tick();
        this.onSlowTick(nowMs);
        this.verification.tick();
        this.upgrade.tick(this.bound().state().lead?.readyIndex ?? null, nowMs);
      }
      if (this.#closing === undefined) this.#scheduleTick();
    });
  }

  protected call(to: NodeId, message: PeerMessage, timeoutMs: number): Promise<PeerMessage> {
    const connection = this.connection(to);
    if (connection === undefined) {
      return Promise.reject(new ReplicationError("NO_LEADER", `the address of ${to} is not known`));
    }
    return connection.call(message, { timeoutMs, priority: "normal" });
  }

  coordinate(request: JsonValue, timeoutMs: number): Promise<AdminResult> | undefined {
    const leader = this.leader();
    if (leader === null || leader === this.#deps.own.id) return undefined;
    return callLeaderCommand(leader, { action: COORDINATE_ACTION, args: { request } }, (message) =>
      this.call(leader, { ...message, type: MessageType.coordinate }, timeoutMs),
    );
  }

  protected handleCoordinate(message: PeerMessage): Promise<PeerMessage> {
    return handleAdminCommand(message, ({ args }) => this.bound().coordinate(args.request ?? null));
  }

  /** @returns false, without starting anything, for a command other than `CALL_MEMBERS` */
  protected beginMemberCall({ action, args }: AdminCommand, settle: SettleAdminCommand): boolean {
    if (action !== CALL_MEMBERS) return false;
    void callMembers(args as MemberCall, this.namedPeers(), (...call) => this.call(...call)).then(
      settle,
    );
    return true;
  }

  protected serveMember({ topic, body }: AdminCommand["args"]): Promise<JsonValue> {
    return this.bound().serveMember({ topic: String(topic), body: String(body) });
  }

  cut(base: Position): void {
    this.input({ kind: "compacted", base } as I);
  }

  atMarker(marker: Entry): Promise<void> {
    this.#observe();
    return this.verification.atMarker(marker, this.#catchUp.target ?? 0);
  }

  damaged(found: ContentCheck | undefined): void {
    this.verification.setCorruption(found);
  }

  divergence(): Divergence | undefined {
    return this.verification.divergence;
  }

  defect(): string | undefined {
    return this.verification.defect;
  }

  protected diagnostics(): NodeDiagnostics {
    const host = this.bound();
    const { clock, failovers } = this.#deps;
    const at = clock.wallMs();
    const { lastRound } = this.verification;
    return {
      at,
      health: host.health(),
      failovers: failovers.list(),
      pace: host.latencyHistory(),
      ...(lastRound && { verification: lastRound }),
    };
  }

  /**
   * Starts `command` if it is an admin command for upgrading the cluster's data format, and passes
   * its result to `settle`.
   * @returns false, without starting anything, for any other command
   */
  protected beginUpgrade(command: AdminCommand, settle: SettleAdminCommand): boolean {
    const leader = this.leader();
    const isRemoteLeader = leader !== null && leader !== this.#deps.own.id;
    const toLeader = () => this.#callOrThrow(leader as NodeId, command);
    const work = this.upgrade.begin(
      command.action,
      isRemoteLeader ? toLeader : undefined,
      command.args,
    );
    work?.().then(settle, settle);
    return work !== undefined;
  }

  /** Runs an admin command on `node` and throws its error, if any. */
  async #callOrThrow(node: NodeId, command: AdminCommand): Promise<JsonValue> {
    const outcome = await this.adminCommands.at(node, command);
    if (outcome instanceof ReplicationError) throw outcome;
    return outcome;
  }

  /**
   * Returns the callbacks through which replica verification uses this mode.
   * @param transferAction - the name of the admin command that transfers leadership
   */
  protected verificationHost(
    transferAction: string,
    nameOf: (id: NodeId) => string = (id) => id,
  ): VerificationHost {
    const self = this.#deps.own.id;
    return {
      self,
      members: () => this.verifiedMembers(),
      append: (write) => this.append([write]),
      leads: () => this.bound().view().isLeader,
      leader: () => this.leader(),
      applied: () => this.bound().applied().index,
      connection: (id) => this.connection(id),
      sendSnapshot: async (to, snapshot) => {
        const snapshots = this.snapshots();
        if (snapshots === undefined) await snapshot.close();
        else await snapshots.sendForced(to, snapshot);
      },
      handOver: () => void this.adminCommands.at(self, { action: transferAction, args: {} }),
      verifyAtLeader: (leader) => this.#callOrThrow(leader, { action: "verify", args: {} }),
      keepAtLeader: (leader, source) =>
        this.#callOrThrow(leader, {
          action: "keep replica",
          args: { node_id: nameOf(source), successor: true },
        }),
      nameOf,
      fail: (error) => this.bound().fail(error),
    };
  }

  /** Waits while another node is expected to take over as leader, for at most `handOverMs`. */
  protected async waitForSuccessor(isExpected: () => boolean): Promise<void> {
    const { clock, timers, timing } = this.#deps;
    const untilMs = clock.monotonicMs() + timing.handOverMs;
    while (isExpected() && clock.monotonicMs() < untilMs) {
      await new Promise<void>((done) => void timers.after(timing.tickMs, done));
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#ticking?.();
    await this.closeComponents();
    await this.#deps.failovers.close();
  }
}
