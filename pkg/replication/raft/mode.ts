import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.js";
import type { LogLevel } from "../../runtime/index.js";
import type { Acknowledgeable } from "../core/state.js";
import {
  CLUSTER_DIAGNOSTICS_ACTION,
  DIAGNOSTICS_ACTION,
  toClusterDiagnostics,
} from "../diagnostics.js";
import type {
  AdminCommand,
  Mode,
  ModeHealth,
  SettleAdminCommand,
  SettleRead,
} from "../driver/mode.js";
import { MEMBER_REQUEST, type NamedPeer } from "../driver/peers/member-requests.js";
import { PeerMode } from "../driver/peers/peer-mode.js";
import { sendEntries } from "../driver/peers/send-entries.js";
import type { Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { WriteRouter } from "../forwarding/index.js";
import {
  type FormatInfo,
  MessageType,
  type PeerConnection,
  type PeerMessage,
} from "../ports/index.js";
import { lagBytes } from "../progress/index.js";
import type { ReadLevel } from "../replicator.js";
import { Upgrade } from "../upgrade/index.js";
import { VERIFY_LIMITS, type Verification } from "../verification/index.js";
import { RaftAdminCommands, toId } from "./admin-commands.js";
import { CommitTimes } from "./commit-times.js";
import type { RaftEffect, RaftInput } from "./core/effects.js";
import { type ConfigEntry, isJoint, type Membership, memberIds } from "./core/membership.js";
import type { RaftState } from "./core/state.js";
import type { RaftCore } from "./core/step.js";
import { isChanging } from "./core/view.js";
import { BOOTSTRAP_REPORT_ACTION, encodeBootstrapReport } from "./membership/bootstrap-report.js";
import { MembershipCheckpoint } from "./membership/checkpoint.js";
import { Discovery } from "./membership/discovery.js";
import { DiskRenewal } from "./membership/disk-renewal.js";
import { LearnerSetting } from "./membership/learner-setting.js";
import { MemberDirectory } from "./membership/member-directory.js";
import { type RaftMessage, toAppend } from "./messages.js";
import type { RaftModeDeps } from "./mode-deps.js";
import { membersEvent, modeHealth, replicaPosition, silentMs } from "./mode-health.js";
import { HISTORY_EVENTS, NOTES } from "./notes.js";
import { RaftPeers } from "./peers.js";
import { recoveredInput } from "./recovered.js";
import { LeaderWrites } from "./requests/leader-writes.js";
import { noLeader } from "./requests/no-leader.js";
import { READ_HERE, ReadLevels } from "./requests/read-levels.js";
import { RaftReads } from "./requests/reads.js";
import type { RaftSnapshots } from "./snapshots.js";

type SharedKind = "persist" | "apply" | "answer" | "refuse" | "note";
/**
 * The I/O requests (effects) of the Raft core that are specific to Raft. The others, such as
 * persisting and applying entries, are executed by code that all replication modes share.
 */
export type RaftOwnEffect = Exclude<RaftEffect, { readonly kind: SharedKind }>;

const VERIFY = "verify";
const RESEED = "reseed";
const KEEP = "keep replica";
const LONG_COMMANDS: ReadonlySet<string> = new Set([
  VERIFY,
  RESEED,
  KEEP,
  "verify regions",
  "repair region",
  "rejoin region",
]);
/**
 * Timeout of a forwarded command that compares replicas (verify) or replaces one from a snapshot
 * (reseed), including repairs, in milliseconds.
 */
const VERIFY_TIMEOUT_MS = 2 * VERIFY_LIMITS.responseMsMax;
/** Timeout of a request for the addresses at which a member serves clients, in milliseconds. */
const FRONT_ENDS_TIMEOUT_MS = 1_000;

/**
 * Connects the Raft core to a node's timer, peers and snapshots, and routes writes, reads and admin
 * commands.
 */
export class RaftMode
  extends PeerMode<RaftState, RaftInput>
  implements Mode<RaftState, RaftInput, RaftOwnEffect>
{
  readonly core: RaftCore;
  readonly #deps: RaftModeDeps;
  readonly #peers: RaftPeers;
  readonly #reads: RaftReads;
  readonly #levels: ReadLevels;
  readonly #writes: WriteRouter;
  readonly #leaderWrites: LeaderWrites;
  readonly #commitTimes = new CommitTimes();
  protected readonly adminCommands: RaftAdminCommands;
  readonly #directory: MemberDirectory;
  readonly #learner: LearnerSetting;
  readonly #discovery: Discovery;
  readonly #diskRenewal: DiskRenewal;
  protected readonly verification: Verification;
  protected readonly upgrade: Upgrade;
  #snapshots: RaftSnapshots | undefined;
  #configs: readonly ConfigEntry[] | undefined;
  /**
   * Log index of the newest configuration already processed, so that each membership change is
   * reported at most once.
   */
  #announced: LogIndex | undefined;
  readonly #membershipCheckpoint: MembershipCheckpoint;
  #leader: NodeId | null = null;

  constructor(deps: RaftModeDeps) {
    super(deps);
    const { clock, timing, own } = deps;
    this.core = deps.core;
    this.#deps = deps;
    this.#membershipCheckpoint = new MembershipCheckpoint(deps.members, deps.log);
    this.#peers = this.#openPeers();
    const routing = {
      clock,
      leaderWaitMs: timing.leaderWaitMs,
      self: own.id,
      leader: () => this.#leader,
      noLeader: () => this.#noLeader(),
    };
    const command = (node: NodeId, command: AdminCommand) => this.adminCommands.at(node, command);
    const membership = () => this.#membership();
    this.#leaderWrites = this.#openLeaderWrites();
    this.#writes = new WriteRouter({
      ...routing,
      retryMs: timing.retryMs,
      graceMs: () => this.bound().graceMs(),
      append: (writes) => this.#leaderWrites.take(writes),
      call: (to, message, timeoutMs) => this.call(to, message, timeoutMs),
    });
    this.#reads = new RaftReads({
      ...routing,
      requestIndex: (level, callback) => this.submitRequest({ kind: "read", level }, callback),
      term: () => this.bound().view().term,
      blockedBy: (key) => this.#leaderWrites.blockedBy(key),
      applied: () => this.bound().applied().index,
    });
    this.#levels = new ReadLevels({
      self: own.id,
      reads: this.#reads,
      position: () => this.bound().applied(),
      membership,
      quarantine: () => this.verification.quarantine(),
      sendCommand: command,
    });
    this.adminCommands = new RaftAdminCommands({
      self: own.id,
      leader: () => this.#leader,
      submit: (request, callback) => this.submitRequest(request, callback),
      isChanging: () => isChanging(this.bound().state()),
      clock: deps.clock,
      waitMs: timing.handOverMs,
      forward: (leader, message, action) =>
        this.call(leader, message, this.#commandTimeoutMs(action)),
      work: (command) => this.#resolveTask(command),
      queryLocal: (action) => this.#queryLocal(action),
    });
    this.#directory = new MemberDirectory({
      self: own,
      membership,
      health: () => this.bound().health(),
      call: (to, message) => this.call(to, message, FRONT_ENDS_TIMEOUT_MS),
      sendCommand: command,
    });
    this.#learner = this.#openLearnerSetting();
    this.#discovery = this.#openDiscovery();
    this.#diskRenewal = new DiskRenewal(deps, (disk) => this.input({ kind: "disk_renewed", disk }));
    this.verification = deps.openVerification(this.verificationHost("transfer leadership"));
    this.upgrade = new Upgrade({
      self: own.id,
      level: deps.level,
      others: (command) => this.callMembers(command),
      neighbours: deps.neighbours,
      append: (write) => this.append([write]),
    });
  }

  #openLeaderWrites(): LeaderWrites {
    const { log, keysOf, timing } = this.#deps;
    return new LeaderWrites({
      log,
      keysOf,
      outageMs: timing.outageMs,
      state: () => this.bound().state(),
      silentMs: () => timing.tickMs * this.core.view(this.bound().state()).silentTicks,
      append: (writes) => this.append(writes),
    });
  }

  #openLearnerSetting(): LearnerSetting {
    return new LearnerSetting({
      self: this.#deps.own.id,
      logger: this.#deps.logger,
      membership: () => this.#membership(),
      sendCommand: (command, settle) => this.adminCommands.begin(command, settle),
    });
  }

  #openDiscovery(): Discovery {
    return new Discovery(this.#deps, {
      state: () => this.bound().state(),
      health: () => this.bound().health(),
      bootstrap: (membership) => this.input({ kind: "bootstrap", membership }),
    });
  }

  #openPeers(): RaftPeers {
    const { transport, own, configured, clock, timing } = this.#deps;
    return new RaftPeers({
      transport,
      own,
      configured,
      clock,
      callTimeoutMs: timing.callTimeoutMs,
      onMessage: (from, body) => this.#onMessage(from, body),
      onUnreachable: (peer) => this.input({ kind: "unreachable", peer }),
      onRequest: (from, message) => this.#onRequest(from, message),
    });
  }

  /**
   * HI-9: a node that lacks committed entries can only be elected by a majority on old disk images.
   * It ignores their votes, so that the intact member is elected.
   */
  #onMessage(from: NodeId, body: RaftMessage): void {
    this.#discovery.onMessage(from, body);
    const isVote = body.kind === "vote_response" && body.granted;
    if (isVote && this.bound().peerAhead() !== undefined) return;
    this.input({ kind: "message", from, body });
  }

  recovered(applied: Position): RaftInput {
    return recoveredInput(this.#deps.log, this.#deps.storedConfigs, applied);
  }

  async started(): Promise<void> {
    const host = this.bound();
    this.#snapshots = await this.#deps.openSnapshots({
      input: (input) => this.input(input),
      term: () => host.state().hard.term,
      applied: () => host.applied(),
      configs: () => host.state().configs,
      connection: (id) => this.#peers.connection(id),
      restored: (position) => host.restored(position),
      exclusively: (body) => host.exclusively(body),
      fail: (error) => host.fail(error),
      takeForced: (snapshot) => this.verification.acceptSnapshot(snapshot),
    });
    await this.#peers.listen();
    this.begin();
  }

  carryOut(effect: RaftOwnEffect): void {
    switch (effect.kind) {
      case "send":
        this.#peers.send(effect.to, effect.body);
        return;
      case "send_entries":
        this.bound().input(sendEntries(effect, this.#deps.log, this.#peers, toAppend));
        return;
      case "send_snapshot":
        void this.#snapshots?.send(effect.to, effect.term);
        return;
      case "install":
        void this.#snapshots?.install(effect.position, effect.config, effect.keepTail);
        return;
      case "discard_snapshot":
        this.#snapshots?.discard(effect.position);
        return;
      default:
        this.bound().tickets.settle(effect);
    }
  }

  propose(writes: readonly Write[]): void {
    this.#writes.submit(writes);
  }

  acknowledgedOnApply(): Acknowledgeable {
    return { batches: this.bound().state().waiting, durability: "quorum" };
  }

  read(level: ReadLevel, key: string | undefined, settle: SettleRead): void {
    this.#levels.begin(level, key, settle);
  }

  isReadable(durationMs: number): boolean {
    const view = this.core.view(this.bound().state());
    if (!view.isLeader) return false;
    const inTicks = Math.ceil(durationMs / this.#deps.timing.tickMs);
    return view.hasLease(inTicks) && this.verification.quarantine() === undefined;
  }

  stepped(): void {
    this.#reads.release();
    this.#leaderWrites.release();
  }

  order(command: AdminCommand, settle: SettleAdminCommand): void {
    if (this.beginUpgrade(command, settle) || this.beginMemberCall(command, settle)) return;
    if (command.action === "failovers") {
      settle(this.#deps.failovers.list() as never);
      return;
    }
    if (command.action === CLUSTER_DIAGNOSTICS_ACTION) {
      const { id } = this.#deps.own;
      void this.callMembers({ action: DIAGNOSTICS_ACTION, args: {} }).then((others) =>
        settle(toClusterDiagnostics(id, this.diagnostics(), others)),
      );
      return;
    }
    if (command.action !== "front ends") {
      this.adminCommands.begin(command, settle);
      return;
    }
    void this.#directory.frontEnds(command.args).then(settle);
  }

  abdicate(): void {
    this.submitRequest({ kind: "step_down" }, () => {});
  }

  #queryLocal(action: string): JsonValue | undefined {
    if (action === DIAGNOSTICS_ACTION) return { ...this.diagnostics() } as never;
    if (action === BOOTSTRAP_REPORT_ACTION) return encodeBootstrapReport(this.#discovery.report());
    return this.#directory.queryLocal(action) ?? this.upgrade.queryLocal(action);
  }

  /**
   * Returns the format level in effect, and the highest that all members of this cluster support.
   */
  surveyFormat(): Promise<FormatInfo> {
    return this.upgrade.survey();
  }

  /**
   * Raises this cluster's format level to one that another cluster it replicates with, such as
   * another region, already uses.
   */
  followFormat(level: number): void {
    this.upgrade.follow(level);
  }

  /** Runs an admin command on every other member and collects the responses. */
  callMembers(command: AdminCommand) {
    return this.adminCommands.atOthers(memberIds(this.#membership()), command);
  }

  #resolveTask(command: AdminCommand): (() => Promise<JsonValue>) | undefined {
    if (command.action === READ_HERE) {
      return () => this.bound().withImmediateApply(() => this.#levels.here());
    }
    if (command.action === MEMBER_REQUEST) return () => this.serveMember(command.args);
    if (command.action === VERIFY) return () => this.verification.verify();
    if (command.action === KEEP) {
      const { node_id, successor } = command.args;
      return async () => this.verification.keep(toId(node_id, "node_id"), successor === true);
    }
    if (command.action === RESEED) {
      return async () => this.verification.reseed(toId(command.args.node_id, "node_id"));
    }
    return this.#deps.work?.(command) ?? this.upgrade.work(command.action);
  }

  #commandTimeoutMs(action: string): number {
    const { timing } = this.#deps;
    if (LONG_COMMANDS.has(action)) return VERIFY_TIMEOUT_MS;
    return action === READ_HERE || action === DIAGNOSTICS_ACTION
      ? timing.callTimeoutMs
      : timing.retryMs;
  }

  #noLeader(): ReplicationError {
    return noLeader({
      membership: this.#membership(),
      self: this.#deps.own.id,
      waitingFor: this.#discovery.reason,
      retryAfterMs: this.#deps.timing.leaderWaitMs,
      isConnected: (id) => this.#peers.isConnected(id),
    });
  }

  #membership(): Membership {
    return this.core.view(this.bound().state()).membership;
  }

  describe(note: string): { readonly level: LogLevel; readonly text: string } {
    return NOTES[note] ?? { level: "info", text: `[raft] ${note}` };
  }

  noted(event: string, cause: string): void {
    if (!HISTORY_EVENTS.has(event)) return;
    this.#deps.failovers.record({ event, epoch: this.bound().state().hard.term, cause });
  }

  health(): ModeHealth {
    const state = this.bound().state();
    const { own, timing, clock, log } = this.#deps;
    const nowMs = clock.monotonicMs();
    const health = modeHealth({
      view: this.core.view(state),
      own,
      tickMs: timing.tickMs,
      isConnected: (id) => this.#peers.isConnected(id),
      addressOf: (id) => this.#peers.addressOf(id),
      behindMs: (index) => this.#commitTimes.behindMs(index, nowMs),
      behindBytes: (index) => lagBytes(log, index),
      waitingFor: this.#discovery.reason,
      leaderSilentMs: silentMs(state, timing),
    });
    return { ...health, catchingUp: this.catchingUp() };
  }

  protected override position() {
    const state = this.bound().state();
    return replicaPosition(state, this.core.view(state));
  }

  async beforeCompaction(upTo: LogIndex): Promise<LogIndex> {
    const compactable = await this.#membershipCheckpoint.beforeCompaction(upTo, () =>
      this.bound().state(),
    );
    return Math.min(compactable, this.#snapshots?.neededAfter() ?? compactable) as LogIndex;
  }

  /**
   * At shutdown, waits for this node's leadership transfer to finish, if it is the leader and there
   * are other voters.
   */
  async leaving(): Promise<void> {
    this.#writes.close();
    const isCluster = this.#membership().voters.length > 1;
    await this.waitForSuccessor(() => isCluster && this.bound().state().role === "leader");
  }

  protected override async closeComponents(): Promise<void> {
    this.#discovery.close();
    await this.#diskRenewal.close();
    await this.verification.close();
    this.#peers.close();
    await this.#deps.transport.close();
    await this.#snapshots?.close();
  }

  protected override verifiedMembers() {
    return verifiedMembers(this.#membership());
  }

  protected override leader(): NodeId | null {
    return this.#leader;
  }

  protected override connection(id: NodeId): PeerConnection | undefined {
    return this.#peers.connection(id);
  }

  protected override namedPeers(): readonly NamedPeer[] {
    const others = memberIds(this.#membership()).filter((id) => id !== this.#deps.own.id);
    return others.map((id) => ({ id, name: id }));
  }

  protected override snapshots(): RaftSnapshots | undefined {
    return this.#snapshots;
  }

  protected override onStateChange(): void {
    const state = this.bound().state();
    if (state.configs !== this.#configs) {
      if (this.#configs === undefined) this.#announced = state.configs.at(-1)?.index;
      this.#configs = state.configs;
      const members = this.#membership();
      this.#discovery.disconnect();
      this.#peers.setMembers([...members.voters, ...members.outgoing, ...members.learners]);
    }
    this.#announceMembers(state);
    if (state.leader === this.#leader) return;
    this.#leader = state.leader;
    this.#writes.retry();
    this.#reads.retry();
  }

  /** RB-11: emits a membership event, except for configurations replayed during catch-up. */
  #announceMembers({ configs, log, hard }: RaftState): void {
    const before = this.#announced;
    const newest = configs.at(-1)?.index;
    if (newest === before || this.isReplayed((log.last + 1) as LogIndex)) return;
    this.#announced = newest;
    if (before === undefined) return;
    this.bound().emit(membersEvent(this.#membership(), hard.term, this.#deps.clock.wallMs()));
  }

  protected override onTick(nowMs: number): void {
    this.#writes.retry();
    this.#leaderWrites.tick();
    this.adminCommands.tick();
    this.#reads.retry();
    const { hard, leaderCommit } = this.bound().state();
    this.#commitTimes.record(Math.max(hard.commit, leaderCommit) as LogIndex, nowMs);
  }

  protected override onSlowTick(nowMs: number): void {
    this.#peers.sweep();
    if (this.#leader === null) this.#peers.tryAlternateAddresses();
    this.#directory.tick(nowMs);
    this.#discovery.tick(nowMs);
    this.#diskRenewal.tick(this.bound().state());
    if (this.#deps.isLearner && this.#leader !== null) this.#learner.tick(nowMs);
  }

  async #onRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    if (message.type === MessageType.installSnapshot && this.#snapshots !== undefined) {
      return this.#snapshots.handle(from, message);
    }
    if (message.type === MessageType.forward) return this.#writes.take(message);
    if (message.type === MessageType.verify) return this.verification.handle(message);
    if (message.type === MessageType.coordinate) return this.handleCoordinate(message);
    if (message.type === MessageType.order) return this.adminCommands.handle(message);
    throw new ReplicationError("INVALID", `unknown Raft message type ${message.type}`);
  }
}

/** Returns the members that take part in the periodic comparison of replicas. */
function verifiedMembers(membership: Membership) {
  return {
    voters: membership.voters.map(({ id }) => id),
    learners: membership.learners.map(({ id }) => id),
    joint: isJoint(membership),
  };
}
