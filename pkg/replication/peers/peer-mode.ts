import { join } from "node:path";
import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.ts";
import { type Cancel, delay, noMetrics } from "../../runtime/index.ts";
import { callAdminCommand, callLeaderCommand, handleAdminCommand } from "../admin/admin-rpc.ts";
import { callMembers, type MemberCall } from "../admin/member-requests.ts";
import { problemIf } from "../catalogue.ts";
import type { LogState } from "../core/state.ts";
import type { Candidate } from "../core/takeover.ts";
import { GRANT_MS } from "../driver/read-lease.ts";
import { ReplicationError } from "../errors.ts";
import { FailoverLog } from "../failover-log.ts";
import type { Router, RouterDeps } from "../forwarding/index.ts";
import { handshakeRehearsal } from "../health/handshake-rehearsal.ts";
import { isReplicating, toWireCause } from "../health/member-readiness.ts";
import { type Rehearsal, Rehearsals } from "../health/rehearsals.ts";
import type { Divergence } from "../health-types.ts";
import type { LogHold } from "../mode/log-retention.ts";
import {
  type AbortHost,
  type AdminCommand,
  type AdminResult,
  type AdminTimeout,
  type Handler,
  Mode,
  type ModeHealth,
  type ModeHost,
  type SettleRead,
} from "../mode/mode.ts";
import type { CoreRequest, Refusal, Write } from "../mode/tickets.ts";
import {
  type ContentCheck,
  type Entry,
  MessageType,
  type PeerConnection,
  type PeerMessage,
} from "../ports/index.ts";
import { CatchUp, type ReplicaPosition } from "../progress/index.ts";
import type { ReadLevel } from "../replicator.ts";
import { SalvageCommands } from "../salvage/salvage-commands.ts";
import { SALVAGE_DIRECTORY, SalvageFiles } from "../salvage/salvage-files.ts";
import type { SnapshotTransfers, SnapshotTransfersHost } from "../snapshot/index.ts";
import {
  FORMAT_QUERY,
  type Founding,
  InitialLevel,
  isNewLog,
  type LinkedClusters,
  reportedFormat,
  Upgrade,
} from "../upgrade/index.ts";
import { Verification, type VerificationHost } from "../verification/index.ts";
import { AdminRouter } from "./admin-router.ts";
import { ApplyDelay, LOST_DELAY_MS } from "./apply-delay.ts";
import { type PeerDeps, type PeerTiming, VERIFY_INTERVAL_MS } from "./peer-deps.ts";
import type { PromiseFile } from "./promise-file.ts";
import { reportHandlers } from "./reports.ts";
import { SharedSettings } from "./shared-settings.ts";
import { SlowLeader } from "./slow-leader.ts";
import { StalenessBound } from "./staleness-bound.ts";
import { TickClock } from "./tick-clock.ts";

/** Interval of periodic housekeeping, such as expiring peer requests, in milliseconds. */
const SLOW_TICK_MS = 100;
/** How long the first write of a new deployment waits for a silent member or region. */
const FIRST_WRITE_WAIT_MS = 2_000;
/** The apply delay at which a leader that has not begun to serve hands over. */
const TAKEOVER_DELAY_MS_MAX = 1_000;

export interface PeerModeDeps extends PeerDeps {
  readonly own: { readonly id: NodeId };
  readonly timing: PeerTiming;
  readonly promises: PromiseFile;
}

export type HandoverCause = "slow_disk" | "apply_delay";

type PeerState = LogState & {
  readonly lead: {
    readonly readyIndex: LogIndex;
    readonly transfer?: object | null;
    readonly peers: ReadonlyMap<NodeId, Candidate>;
  } | null;
};
type TickInput =
  { readonly kind: "tick" } | { readonly kind: "stalled"; readonly missedTicks: number };

/**
 * Base class of the replication modes that have peers. It sends timer ticks to the core, and
 * provides peer calls, admin commands, replica verification, format upgrades and diagnostics.
 */
export abstract class PeerMode<State extends PeerState, I, E> extends Mode<State, I, E> {
  readonly #deps: PeerModeDeps;
  readonly #ticks: TickClock;
  readonly #slowLeader: SlowLeader;
  readonly #applyDelay: ApplyDelay;
  readonly #staleness: StalenessBound | undefined;
  readonly #rehearsals: Rehearsals;
  readonly #salvage: SalvageCommands;
  readonly #catchUp = new CatchUp();
  /** Set while this node has no connection of its own to the leader. */
  #cutOff: { readonly leader: NodeId; readonly sinceMs: number } | undefined;
  #slowMs: number;
  #ticking: Cancel | undefined;
  #closing: Promise<void> | undefined;

  /** DR-52: the cause that each member gave in its last heartbeat response, if it gave one. */
  protected readonly unreadyMembers: Map<NodeId, string> = new Map();
  protected readonly failovers: FailoverLog;
  protected readonly salvageFiles: SalvageFiles;
  protected readonly verification: Verification;
  protected readonly upgrade: Upgrade;
  protected readonly initialLevel: InitialLevel;
  protected readonly sharedSettings: SharedSettings;
  protected readonly admin: AdminRouter;
  protected abstract readonly router: Router;
  /** The admin action that transfers leadership. */
  protected abstract readonly transferAction: AdminCommand["action"];
  /** The most entries that routine compaction keeps for a member that lacks them. */
  protected abstract readonly retainedEntriesMax: number;
  /** Undefined while the node is starting. */
  protected abstract snapshots: SnapshotTransfers | undefined;

  protected constructor(deps: PeerModeDeps) {
    super();
    const { clock, timing, settings } = deps;
    this.#deps = deps;
    this.#ticks = new TickClock({ clock, ...timing });
    this.#slowMs = clock.monotonicMs();
    this.#applyDelay = new ApplyDelay(deps.stateMachine);
    this.#staleness = this.#openStalenessBound();
    this.#rehearsals = this.#openRehearsals();
    this.failovers = FailoverLog.open(deps);
    const salvageDirectory = join(deps.directory, SALVAGE_DIRECTORY);
    this.salvageFiles = new SalvageFiles({ ...deps, directory: salvageDirectory });
    this.#salvage = new SalvageCommands({
      files: this.salvageFiles,
      rules: deps.salvageRules ?? {},
      primary: () => this.leader(),
      offer: (writes) => this.router.offer(writes),
    });
    this.admin = this.#openAdminRouter();
    this.#slowLeader = new SlowLeader({
      clock,
      logger: deps.logger,
      successors: () => (this.host.view().isLeader ? this.successors("slow_disk") : []),
      nameOf: (id) => this.nameOf(id),
      requestReport: (from) => this.admin.at(from, { action: "sync latency", args: {} }),
      handOver: (to) =>
        this.admin.at(deps.own.id, {
          action: this.transferAction,
          args: { target: this.nameOf(to) },
        }),
    });
    const verificationDeps = {
      ...deps,
      directory: join(deps.directory, "verification"),
      metrics: deps.metrics ?? noMetrics,
      intervalMs: settings.verifyIntervalMs ?? VERIFY_INTERVAL_MS,
      sampleRatio: settings.verifySampleRatio,
    };
    this.verification = new Verification(verificationDeps, this.#verificationHost());
    this.sharedSettings = this.#openSharedSettings();
    this.initialLevel = new InitialLevel({
      ...this.founding(),
      clock,
      logger: deps.logger,
      waitMs: Math.min(FIRST_WRITE_WAIT_MS, timing.retryMs / 4),
      format: () => deps.level?.current,
      raise: (...entry) => this.upgrade.raise(...entry),
    });
    this.upgrade = new Upgrade({
      initial: this.initialLevel,
      self: deps.nodeId,
      level: deps.level,
      others: (command) => this.admin.atOthers(command),
      toLeader: () => {
        const leader = this.leader() ?? deps.own.id;
        return leader === deps.own.id ? undefined : (command) => this.#callOrThrow(leader, command);
      },
      neighbours: (timeoutMs) => this.linkedFormats(timeoutMs),
      append: (write) => this.append([write]),
    });
  }

  #openAdminRouter(): AdminRouter {
    return new AdminRouter({
      ...this.#deps,
      self: this.#deps.own.id,
      host: () => this.host,
      handlers: () => this.handlers(),
      leader: () => this.leader(),
      otherMembers: () => this.otherMembers(),
      nameOf: (id) => this.nameOf(id),
      call: (...call) => this.call(...call),
      transferEnded: () => this.transferEnded(),
    });
  }

  #openStalenessBound(): StalenessBound | undefined {
    const { clock, stalenessMsMax } = this.#deps;
    if (!stalenessMsMax) return undefined;
    return new StalenessBound({
      clock,
      boundMs: stalenessMsMax,
      applied: () => this.host.applied().index,
      confirm: (settle) => this.router.reads.begin("LEADER", undefined, settle),
    });
  }

  #openRehearsals(): Rehearsals {
    const { clock, transport } = this.#deps;
    return new Rehearsals({
      clock,
      list: () => this.rehearsals(),
      reloads: () => transport.reloads ?? 0,
      ownProblems: () => this.host.health().problems,
      leaderProblems: async () => {
        const leader = this.leader();
        if (leader === null) return undefined;
        const report = await this.admin.at(leader, { action: "describe", args: {} });
        return report instanceof ReplicationError ? undefined : Object(report).problems;
      },
    });
  }

  protected rehearsals(): readonly Rehearsal[] {
    const { transport, rehearsals = [] } = this.#deps;
    return this.protocolHealth()
      .peers.map(({ id, address }) => handshakeRehearsal(transport, "member", id, [address]))
      .concat(rehearsals);
  }

  #openSharedSettings(): SharedSettings {
    const { sharedSettings = {}, own, logger } = this.#deps;
    return new SharedSettings({
      own: sharedSettings,
      self: own.id,
      logger,
      term: () => this.host.state().hard.term,
      leader: () => this.leader(),
      otherMembers: () => this.otherMembers(),
      nameOf: (id) => this.nameOf(id),
      request: (to, command) => this.admin.at(to, command),
    });
  }

  /** The leader known to this node. */
  protected abstract leader(): NodeId | null;
  protected abstract connection(id: NodeId): PeerConnection | undefined;
  /** Whether this node lacks the connection on which it would forward writes to a live leader. */
  protected abstract cannotDial(leader: NodeId): boolean;
  protected abstract otherMembers(): readonly NodeId[];
  /** The members to which this leader may hand over on its own initiative. */
  protected abstract successors(cause: HandoverCause): readonly NodeId[];
  /** The name by which operators know a member. */
  protected abstract nameOf(id: NodeId): NodeId;
  /** @throws ReplicationError if the argument `field` of an admin command names no node */
  protected abstract nodeOf(value: JsonValue | undefined, field: string): NodeId;
  /** A handler for each row of the mode. */
  protected abstract handlers(): Readonly<Record<string, Handler>>;
  /**
   * Returns the voters and learners that replica verification compares. Only voters count toward a
   * majority.
   */
  protected abstract verifiedMembers(): ReturnType<VerificationHost["members"]>;
  protected abstract protocolHealth(): ModeHealth;
  protected abstract position(): ReplicaPosition;
  /** Propagates the core's new state to the mode's other components after a step. */
  protected abstract onStateChange(): void;
  protected abstract onTick(nowMs: number): void;
  protected abstract onSlowTick(nowMs: number): void;
  /** Closes the components that use the transport. */
  protected abstract closeComponents(): Promise<void>;

  protected input(input?: I): void {
    if (this.#closing !== undefined) return;
    this.#advanceTime();
    if (input !== undefined) this.host.input(input);
    this.#observe();
    this.onStateChange();
  }

  #observe(): void {
    this.#catchUp.observe(this.position(), this.#deps.clock.monotonicMs());
  }

  /** Adds to a heartbeat response whether, and how soon, this node could take over. */
  protected withReadiness<Response extends object>(response: Response): Response {
    const cause = this.host.unready();
    if (cause !== undefined)
      return { ...response, applyDelayMs: LOST_DELAY_MS, unready: toWireCause(cause) };
    const applyDelayMs = this.#applyDelay.ms;
    return applyDelayMs === 0 ? response : { ...response, applyDelayMs };
  }

  protected onHeartbeatResponse(from: NodeId, { unready }: { readonly unready?: string }): void {
    if (unready === undefined) this.unreadyMembers.delete(from);
    else this.unreadyMembers.set(from, unready);
  }

  /**
   * DR-24: updates the apply delay, and hands over if it keeps a new leader from serving. Elections
   * compare only logs, and an application can block just after it was chosen.
   */
  #checkApplyDelay(nowMs: number): void {
    const { position } = this.#catchUp;
    if (position !== undefined) this.#applyDelay.update(position, nowMs);
    if (this.#applyDelay.ms < TAKEOVER_DELAY_MS_MAX) return;
    const { lead, answered } = this.host.state();
    if (lead === null || answered >= lead.readyIndex) return;
    if (this.successorDelaysMs().includes(0)) this.stepDown();
  }

  /** The apply delays of the possible successors that are in contact with this leader. */
  protected successorDelaysMs(): readonly number[] {
    const { lead, now } = this.host.state();
    const { timing, settings } = this.#deps;
    return this.successors("apply_delay").flatMap((id) => {
      const peer = lead?.peers.get(id);
      if (peer === undefined || peer.stopping) return [];
      const isSilent = (now - peer.lastContactAt) * timing.tickMs > 2 * settings.heartbeatMs;
      return isSilent ? [] : (peer.applyDelayMs ?? []);
    });
  }

  override health(): ModeHealth {
    const { transport, log } = this.#deps;
    const health = { ...this.protocolHealth(), catchingUp: this.#catchingUp() };
    // TR-55: a stranger that dials a member with data says nothing about that member's health.
    const conflicts = (transport.kindConflicts?.() ?? []).filter(
      ({ address }) => address !== null || log.last.index === 0,
    );
    const connections = this.otherMembers().map((id) => this.connection(id));
    const peers = health.peers.map((peer) => {
      if (conflicts.some(({ address }) => address === peer.address))
        return { ...peer, healthy: false, state: "wrong_kind" };
      const refusal = connections.find((one) => one?.address === peer.address)?.refusal;
      return refusal === undefined ? peer : { ...peer, refusal };
    });
    const rehearsed = this.#rehearsals.problems();
    if (rehearsed.length > 0 && health.faultTolerance !== undefined)
      health.faultTolerance = { now: "possibly no loss of a node", ...health.faultTolerance };
    const problems = [
      ...health.problems,
      ...this.#salvage.problems(),
      ...rehearsed,
      ...problemIf("wrong_kind", this.leader() === null && conflicts[0]?.reason),
      ...this.sharedSettings.backupProblems(),
      ...problemIf("settings_differ", this.settingsWarning()),
    ];
    return { ...health, peers, problems };
  }

  protected settingsWarning(): string | undefined {
    return this.sharedSettings.difference;
  }

  /** RB-15: why this node's state is not recent enough to serve clients; null when it is. */
  #catchingUp(): string | null {
    this.#observe();
    const reason = this.#catchUp.reason(this.#deps.clock.monotonicMs());
    return (
      reason ??
      this.#forwardingFailure() ??
      this.verification.quarantine()?.message ??
      this.#staleness?.cause() ??
      null
    );
  }

  #checkForwarding(nowMs: number): void {
    const leader = this.leader();
    if (leader === null || leader === this.#deps.own.id || !this.cannotDial(leader))
      this.#cutOff = undefined;
    else if (this.#cutOff?.leader !== leader) this.#cutOff = { leader, sinceMs: nowMs };
  }

  /** RB-15: heartbeats arrive on the leader's connection, but writes are forwarded on this node's. */
  #forwardingFailure(): string | null {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#checkForwarding(nowMs);
    if (this.#cutOff === undefined) return null;
    const { leader, sinceMs } = this.#cutOff;
    if (nowMs - sinceMs < this.#deps.timing.callTimeoutMs) return null;
    return `cannot connect to the leader ${this.nameOf(leader)} at ${this.connection(leader)?.address}, so writes cannot be forwarded; check that address and the firewall`;
  }

  /** Whether the entry was committed before this node came into contact with its leader. */
  protected isReplayed(index: LogIndex): boolean {
    return index <= (this.#catchUp.target ?? 0);
  }

  /** Proposes writes to the local core. */
  protected append(writes: readonly Write[]): void {
    if (this.#closing !== undefined) return;
    this.#advanceTime();
    this.host.queue.admit(writes);
    this.onStateChange();
  }

  /** Called during construction, before the fields of a subclass exist. */
  protected founding(): Founding {
    return {
      term: () => {
        const { lead, hard } = this.host.state();
        return lead !== null && hard.commit >= lead.readyIndex ? hard.term : null;
      },
      isNew: () => isNewLog(this.#deps.log),
      isCaughtUp: () => this.host.applied().index >= (this.host.state().lead?.readyIndex ?? 0),
      sources: () =>
        this.otherMembers().map((name) => ({
          name,
          query: async () => reportedFormat(await this.admin.at(name, FORMAT_QUERY)),
        })),
    };
  }

  override isLevelUndecided(): boolean {
    if (this.initialLevel.isUndecided || this.initialLevel.isChoosing) return true;
    // The chosen level may be logged but not yet applied.
    const { level, log } = this.#deps;
    return (
      level?.current?.level !== level?.current?.newest && isNewLog(log, this.host.applied().index)
    );
  }

  /** The dependencies of the router that are the same in every mode. */
  protected routing(): Omit<RouterDeps, "leader" | "noLeader" | "append" | "confirm" | "replicas"> {
    const { clock, own, timing } = this.#deps;
    return {
      clock,
      self: own.id,
      leaderWaitMs: timing.leaderWaitMs,
      retryMs: timing.retryMs,
      graceMs: () => this.host.graceMs(),
      position: () => this.host.applied(),
      nameOf: (id) => this.nameOf(id),
      quarantine: () => this.verification.quarantine(),
      call: (to, message, timeoutMs) => this.call(to, message, timeoutMs),
      sendCommand: (node, command) => this.admin.at(node, command),
    };
  }

  override read(level: ReadLevel, key: string | undefined, settle: SettleRead): void {
    const isLocal = level === "ONE" || level === "LOCAL_ONE";
    const refusal = isLocal ? this.#staleness?.refusal() : undefined;
    if (refusal === undefined) this.router.reads.begin(level, key, settle);
    else settle(refusal);
  }

  override isLocallyReadable(): boolean {
    return this.#staleness?.holds(GRANT_MS) ?? true;
  }

  override propose(writes: readonly Write[]): void {
    this.router.submit(writes);
  }

  override expire(calls: ReadonlySet<number>): void {
    this.router.expire(calls);
  }

  /**
   * FC-060: sends the core the elapsed ticks, or reports an event loop stall. Runs before every
   * other input, so that the core never relies on an expired lease.
   */
  #advanceTime(): void {
    let ticks = this.#ticks.advance();
    const host: ModeHost<State, I | TickInput> = this.host;
    if (ticks === "stalled") {
      host.input({ kind: "stalled", missedTicks: this.#ticks.missedTicks });
      ticks = host.state().lead === null ? this.#ticks.ticksAfterStall : 0;
    }
    for (let tick = 0; tick < ticks; tick += 1) host.input({ kind: "tick" });
  }

  protected sinceTickMs(): number {
    return this.#ticks.sinceTickMs();
  }

  /** Submits a read or an admin request to the core under a new ticket. */
  protected submitRequest<T>(
    request: CoreRequest<I>,
    callback: (result: T | Refusal) => void,
  ): void {
    this.input({ ...request, ticket: this.host.tickets.issue(callback) } as I);
  }

  /** Starts the tick timer and the background work that involves peers. */
  protected begin(): void {
    this.verification.start();
    this.#ticks.restart();
    this.onStateChange();
    this.snapshots?.start();
    this.failovers.recordStart(this.host.state().hard.term);
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    const { timers, timing, clock } = this.#deps;
    this.#ticking = timers.after(timing.tickMs, () => {
      this.input();
      const nowMs = clock.monotonicMs();
      this.initialLevel.advance();
      this.onTick(nowMs);
      this.admin.waiting.tick();
      this.#staleness?.tick(nowMs);
      if (nowMs - this.#slowMs >= SLOW_TICK_MS) {
        this.#slowMs = nowMs;
        this.snapshots?.tick();
        this.onSlowTick(nowMs);
        this.#deps.promises.update();
        this.#checkForwarding(nowMs);
        this.verification.tick();
        this.sharedSettings.tick(nowMs);
        this.#rehearsals.tick(nowMs);
        this.#slowLeader.tick(nowMs);
        this.#checkApplyDelay(nowMs);
        this.upgrade.tick(this.host.view().isLeader, nowMs);
      }
      if (this.#closing === undefined) this.#scheduleTick();
    });
  }

  protected call(to: NodeId, message: PeerMessage, timeoutMs: number): Promise<PeerMessage> {
    const connection = this.connection(to);
    if (connection === undefined) {
      return Promise.reject(new ReplicationError("NO_LEADER", `the address of ${to} is not known`));
    }
    const extendsOnProgress = message.type === MessageType.forward;
    return connection.call(message, { timeoutMs, priority: "normal", extendsOnProgress });
  }

  override coordinate(request: JsonValue, timeoutMs: number): Promise<AdminResult> | undefined {
    const leader = this.leader();
    if (leader === null || leader === this.#deps.own.id) return undefined;
    return callLeaderCommand(leader, { action: "coordinate", args: { request } }, (message) =>
      this.call(leader, { ...message, type: MessageType.coordinate }, timeoutMs),
    );
  }

  override isConnected(node: NodeId): boolean {
    return this.connection(node)?.isConnected() === true;
  }

  /** Handles the peer requests that bypass the core. */
  protected async handleRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    const { type } = message;
    if (type === MessageType.installSnapshot && this.snapshots !== undefined)
      return this.snapshots.handle(from, message);
    if (type === MessageType.forward) return this.router.remote.take(from, message);
    if (type === MessageType.verify) return this.verification.handle(message);
    if (type === MessageType.order)
      return handleAdminCommand(message, (command) => this.admin.execute(command, false));
    if (type === MessageType.coordinate)
      return handleAdminCommand(message, ({ args }) =>
        this.host.coordinate(args.request ?? null, from),
      );
    const { mode } = this.host;
    throw new ReplicationError("INVALID", `mode ${mode} does not support message type ${type}`);
  }

  override administer(command: AdminCommand, timeout: AdminTimeout): Promise<AdminResult> {
    return this.admin.submit(command, timeout);
  }

  /** The handlers that are the same in every mode with peers. */
  protected commonHandlers() {
    const { host, verification, failovers, admin } = this;
    const node = ({ node_id }: AdminCommand["args"]): NodeId => this.nodeOf(node_id, "node_id");
    const rehearsals = this.#rehearsals;
    return {
      ...this.upgrade.handlers,
      ...this.#salvage.handlers,
      ...reportHandlers({ ...this.#deps, host, admin, failovers, verification, rehearsals }),
      verify: (args) =>
        args.overruled === true ? verification.sendStateTo(node(args)) : verification.verify(),
      "keep replica": (args) => verification.keep(node(args), args.successor === true),
      reseed: (args) => verification.reseed(node(args)),
      "sync latency": () => (host.health().reason === null ? this.#slowLeader.report() : {}),
      "shared settings": () => this.sharedSettings.respond(),
      "member request": ({ topic, body }) =>
        host.serveMember({ topic: String(topic), body: String(body) }),
      "call members": (args) => {
        const peers = this.otherMembers().map((id) => ({ id, name: this.nameOf(id) }));
        return callMembers(args as MemberCall, peers, (...call) => this.call(...call));
      },
    } satisfies Record<string, Handler>;
  }

  /** The format levels of the clusters that replicate from this one, which an upgrade waits for. */
  protected async linkedFormats(_timeoutMs: number): ReturnType<LinkedClusters> {
    return [];
  }

  override onEvent(event: string, cause: string): void {
    if (this.events[event]?.isRecorded !== true) return;
    this.failovers.record({ event, epoch: this.host.state().hard.term, cause });
  }

  override synced(ms: number): void {
    this.#slowLeader.onSync(ms);
  }

  override logHolds(): readonly LogHold[] {
    const { base, last } = this.#deps.log;
    const peers = this.host.state().lead === null ? [] : this.protocolHealth().peers;
    const holds = peers.map((peer) => {
      const after = last.index - (peer.lag ?? last.index);
      const isResponsive = isReplicating(peer) && after >= base.index;
      return {
        holder: "member" as const,
        after,
        isResponsive,
        entriesMax: this.retainedEntriesMax,
      };
    });
    const sent = this.snapshots?.neededAfter() ?? null;
    if (sent === null) return holds;
    // The receiver of a snapshot no longer needs the entries that every member has.
    const reached = holds.map(({ after, isResponsive }) => (isResponsive ? after : 0));
    const after = holds.length === 0 ? sent : Math.max(sent, Math.min(...reached));
    return [...holds, { holder: "member", after, isResponsive: true, entriesMax: last.index }];
  }

  override compacted(base: Position): void {
    this.input({ kind: "compacted", base } as I);
  }

  override atMarker(marker: Entry): Promise<void> {
    this.#observe();
    return this.verification.atMarker(marker, this.#catchUp.target ?? 0);
  }

  override abortHost(): AbortHost {
    return {
      ...super.abortHost(),
      // An abort is valid only in the term for which it was proved, so no condition may delay it.
      append: (write) => {
        this.host.append([write]);
        this.input();
      },
      members: () => this.otherMembers(),
      request: (to, command, timeoutMs) =>
        callAdminCommand(to, command, (message) => this.call(to, message, timeoutMs)),
      isSnapshotWaiting: () => this.snapshots?.isReceived === true,
    };
  }

  override setCorruption(found: ContentCheck | undefined): void {
    this.verification.setCorruption(found);
  }

  override divergence(): Divergence | undefined {
    return this.verification.divergence;
  }

  override defect(): string | undefined {
    return this.verification.defect;
  }

  /** Runs an admin command on `node` and throws its error, if any. */
  async #callOrThrow(node: NodeId, command: AdminCommand): Promise<JsonValue> {
    const outcome = await this.admin.at(node, command);
    if (outcome instanceof ReplicationError) throw outcome;
    return outcome;
  }

  protected snapshotsHost(): SnapshotTransfersHost<I> {
    return {
      ...this.host,
      input: (input) => this.input(input),
      term: () => this.host.state().hard.term,
      connection: (id) => this.connection(id),
      onNoSpace: (shortage) => this.verification.onNoSpace(shortage),
      offerForRepair: (snapshot) => this.verification.acceptSnapshot(snapshot),
      withdrawFromRepair: () => this.verification.withdrawSnapshot(),
    };
  }

  #verificationHost(): VerificationHost {
    const self = this.#deps.own.id;
    return {
      self,
      members: () => this.verifiedMembers(),
      append: (write) => this.append([write]),
      leads: () => this.host.view().isLeader,
      leader: () => this.leader(),
      applied: () => this.host.applied().index,
      connection: (id) => this.connection(id),
      sendSnapshot: async (to, snapshot) => {
        const { snapshots } = this;
        if (snapshots === undefined) await snapshot.close();
        else await snapshots.sendForced(to, snapshot);
      },
      handOver: () => void this.admin.at(self, { action: this.transferAction, args: {} }),
      verifyAtLeader: (leader, overruled) =>
        this.#callOrThrow(leader, {
          action: "verify",
          args: overruled ? { overruled, node_id: this.nameOf(self) } : {},
        }),
      isSnapshotWaiting: () => this.snapshots?.isReceived === true,
      keepAtLeader: (leader, source) =>
        this.#callOrThrow(leader, {
          action: "keep replica",
          args: { node_id: this.nameOf(source), successor: true },
        }),
      nameOf: (id) => this.nameOf(id),
      fail: (error) => this.host.fail(error),
    };
  }

  /** Waits while another node is expected to take over as leader, for at most `handOverMs`. */
  protected async waitForSuccessor(isExpected: () => boolean): Promise<void> {
    const { clock, timers, timing } = this.#deps;
    const untilMs = clock.monotonicMs() + timing.handOverMs;
    while (isExpected() && clock.monotonicMs() < untilMs) await delay(timers, timing.tickMs);
  }

  protected transferEnded(): Promise<void> {
    return this.waitForSuccessor(() => Boolean(this.host.state().lead?.transfer));
  }

  override close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#ticking?.();
    this.#rehearsals.close();
    this.admin.waiting.close();
    await this.closeComponents();
    await this.#deps.transport.close();
    await this.snapshots?.close();
    await this.failovers.close();
    await this.#deps.promises.flushed();
  }
}
