import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.ts";
import type { Effect } from "../core/effects.ts";
import type { Acknowledgeable } from "../core/state.ts";
import type { ReplicationError } from "../errors.ts";
import { Router } from "../forwarding/index.ts";
import type { EventTexts } from "../mode/events.ts";
import type { AdminCommand, Handlers, ModeHealth } from "../mode/mode.ts";
import type { WriteCondition } from "../mode/write-queue.ts";
import { PeerMode } from "../peers/peer-mode.ts";
import { sendEntries } from "../peers/send-entries.ts";
import type { PeerConnection } from "../ports/index.ts";
import { CommitTimes, lagBytes } from "../progress/index.ts";
import type { RequestsOf } from "../requests.ts";
import { RaftAdminCommands, toId } from "./admin-commands.ts";
import type { RaftEffect, RaftInput } from "./core/effects.ts";
import { type ConfigEntry, isJoint, type Membership, memberIds } from "./core/membership.ts";
import type { RaftState } from "./core/state.ts";
import type { RaftCore } from "./core/step.ts";
import { isChanging } from "./core/view.ts";
import { serveEntries } from "./log-copy.ts";
import { AddressAnnouncer } from "./membership/address-announcer.ts";
import { encodeBootstrapReport } from "./membership/bootstrap-report.ts";
import { MembershipCheckpoint } from "./membership/checkpoint.ts";
import { Discovery } from "./membership/discovery.ts";
import { DiskRenewal } from "./membership/disk-renewal.ts";
import { LearnerSetting } from "./membership/learner-setting.ts";
import { whyOnlyMember } from "./membership/lone-founder.ts";
import {
  encodeMemberSettings,
  type MemberSettings,
  PlacementAnnouncer,
  requestMemberSettings,
} from "./membership/placement.ts";
import { probeKind } from "./membership/probe-kind.ts";
import { type HeartbeatResponse, type RaftMessage, toAppend } from "./messages.ts";
import type { RaftModeDeps } from "./mode-deps.ts";
import {
  type ModeHealthDeps,
  membersEvent,
  modeHealth,
  replicaPosition,
  silentMs,
  whyNoElection,
} from "./mode-health.ts";
import { RAFT_EVENTS } from "./notes.ts";
import { RaftPeers } from "./peers.ts";
import { recoveredInput } from "./recovered.ts";
import type { KeysOf } from "./requests/blocked-keys.ts";
import { BlockedWrites } from "./requests/blocked-writes.ts";
import { noLeader } from "./requests/no-leader.ts";
import { ReadIndexes } from "./requests/read-index.ts";
import { RaftSnapshots } from "./snapshots.ts";

/** The effects that the driver leaves to this mode. */
export type RaftOwnEffect = Exclude<RaftEffect, Pick<Effect, "kind">>;

/**
 * Connects the Raft core to a node's timer, peers and snapshots, and routes writes, reads and admin
 * commands.
 */
export class RaftMode extends PeerMode<RaftState, RaftInput, RaftOwnEffect> {
  readonly core: RaftCore;
  readonly events: EventTexts = RAFT_EVENTS;
  protected readonly transferAction = "transfer leadership";
  /** A follower catches up from the trailing entries. */
  protected readonly retainedEntriesMax = 0;
  protected readonly router: Router;
  protected snapshots: RaftSnapshots | undefined;
  readonly #deps: RaftModeDeps;
  readonly #peers: RaftPeers;
  readonly #reads: ReadIndexes;
  readonly #blocked: BlockedWrites | undefined;
  readonly #commitTimes = new CommitTimes();
  protected readonly commands: RaftAdminCommands;
  readonly #announcer: AddressAnnouncer;
  readonly #learner: LearnerSetting;
  readonly #placement: PlacementAnnouncer;
  readonly #discovery: Discovery;
  readonly #diskRenewal: DiskRenewal;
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
    const { timing, own } = deps;
    this.core = deps.core;
    this.#deps = deps;
    this.#membershipCheckpoint = new MembershipCheckpoint(deps.members, deps.log);
    this.#peers = this.#openPeers();
    const command = (node: NodeId, command: AdminCommand) => this.admin.at(node, command);
    const membership = () => this.#membership();
    this.#blocked = deps.keysOf && this.#openBlockedWrites(deps.keysOf);
    this.router = new Router({
      ...this.routing(),
      leader: () => this.#leader,
      noLeader: () => this.#noLeader(),
      append: (writes) => this.append(this.#blocked?.admit(writes) ?? writes),
      confirm: (_leader, read, settle) => this.#reads.request(read, settle),
      replicas: () => memberIds({ ...membership(), learners: [] }).filter((id) => id !== own.id),
    });
    this.#reads = new ReadIndexes({
      leads: () => this.#leader === own.id,
      requestIndex: (level, callback) => this.submitRequest({ kind: "read", level }, callback),
      term: () => this.host.view().term,
      blockedBy: (key) => this.#blocked?.by(key),
      applied: () => this.host.applied().index,
    });
    this.commands = new RaftAdminCommands({
      submit: (request, callback) => this.submitRequest(request, callback),
      self: own.id,
      leader: () => this.#leader,
      isChanging: () => isChanging(this.host.state()),
      awaitsVoters: () => this.#awaitsVoters(),
      probe: (id, address) => this.#probe(id, address),
      settingsOf: (id, address) => this.#settingsOf(id, address),
      membership,
      clock: deps.clock,
      waitMs: timing.handOverMs,
    });
    this.#announcer = new AddressAnnouncer({ self: own, membership, sendCommand: command });
    this.#learner = this.#openLearnerSetting();
    this.#placement = new PlacementAnnouncer({
      self: own.id,
      settings: deps.settings,
      membership,
      sendCommand: (command, settle) => void this.admin.atLeader(command).then(settle),
    });
    this.#discovery = this.#openDiscovery();
    this.#diskRenewal = new DiskRenewal(deps, (disk) => this.input({ kind: "disk_renewed", disk }));
  }

  #openBlockedWrites(keysOf: KeysOf): BlockedWrites {
    const { log, timing } = this.#deps;
    return new BlockedWrites({
      log,
      keysOf,
      outageMs: timing.outageMs,
      state: () => this.host.state(),
      silentMs: () => timing.tickMs * this.core.view(this.host.state()).silentTicks,
    });
  }

  /** RB-9: a new leader serves once it has committed an entry (RA-13). A refusal would cause a retry. */
  protected readonly firstCommit: WriteCondition = {
    check: () => {
      const { lead, hard, phase } = this.host.state();
      return phase === "ready" && lead !== null && hard.commit < lead.readyIndex ? "hold" : "pass";
    },
    reason: () => "a majority to confirm its first entry",
  };

  override conditions(): readonly WriteCondition[] {
    return [this.firstCommit, this.initialLevel.condition];
  }

  #openLearnerSetting(): LearnerSetting {
    return new LearnerSetting({
      self: this.#deps.own.id,
      logger: this.#deps.logger,
      membership: () => this.#membership(),
      sendCommand: (command, settle) => void this.admin.atLeader(command).then(settle),
    });
  }

  #openDiscovery(): Discovery {
    return new Discovery(this.#deps, {
      state: () => this.host.state(),
      health: () => this.host.health(),
      bootstrap: (membership) => this.input({ kind: "bootstrap", membership }),
    });
  }

  #openPeers(): RaftPeers {
    const { transport, own, settings, clock, timing } = this.#deps;
    return new RaftPeers({
      transport,
      own,
      configured: settings.initialVoters,
      clock,
      callTimeoutMs: timing.callTimeoutMs,
      onMessage: (from, body) => this.#onMessage(from, body),
      onUnreachable: (peer) => this.input({ kind: "unreachable", peer }),
      onRequest: (from, message) => this.handleRequest(from, message),
    });
  }

  /**
   * HI-9: a node that lacks committed entries can only be elected by a majority on old disk images.
   * It ignores their votes, so that the intact member is elected.
   */
  #onMessage(from: NodeId, body: RaftMessage): void {
    this.#discovery.onMessage(from, body);
    if (body.kind === "heartbeat_response") this.onHeartbeatResponse(from, body);
    const isVote = body.kind === "vote_response" && body.granted;
    if (isVote && this.host.peerAhead() !== undefined) return;
    if (body.kind === "read_index" && this.host.isolation() !== undefined) {
      const { term, id } = body;
      this.#peers.send(from, { kind: "read_index_response", term, id, index: null });
    } else this.input({ kind: "message", from, body });
  }

  override setFenced(isFenced: boolean): void {
    this.host.input({ kind: "fence", isFenced });
  }

  override recovered(applied: Position): RaftInput {
    return recoveredInput(this.#deps.log, this.#deps.storedConfigs, applied);
  }

  override async started(): Promise<void> {
    const host = { ...this.snapshotsHost(), configs: () => this.host.state().configs };
    this.snapshots = await new RaftSnapshots(this.#deps, host).open();
    await this.#peers.listen();
    this.begin();
  }

  override execute(effect: RaftOwnEffect): void {
    switch (effect.kind) {
      case "send":
        this.#peers.send(
          effect.to,
          effect.body.kind === "heartbeat_response"
            ? this.withReadiness(this.#withStoredPromise(effect.body))
            : effect.body,
        );
        return;
      case "send_entries":
        this.host.input(sendEntries(effect, this.#deps.log, this.#peers, toAppend));
        return;
      case "send_snapshot":
        void this.snapshots?.send(effect.to, effect.term);
        return;
      case "install":
        void this.snapshots?.install(effect.position, effect.config, effect.keepTail);
        return;
      case "discard_snapshot":
        this.snapshots?.discard(effect.position);
        return;
      default:
        this.host.tickets.settle(effect);
    }
  }

  /** RA-51: confirms no longer a promise than a restart would keep. */
  #withStoredPromise(response: HeartbeatResponse): HeartbeatResponse {
    const { promises } = this.#deps;
    if (promises.isSufficient || response.promise === undefined) return response;
    const electionMs = promises.storedMs;
    return { ...response, promise: { ms: Math.min(response.promise.ms, electionMs), electionMs } };
  }

  override acknowledgedOnApply(): Acknowledgeable | undefined {
    return { batches: this.host.state().waiting, durability: "quorum" };
  }

  override isReadable(durationMs: number): boolean {
    const view = this.core.view(this.host.state());
    if (!view.isLeader) return false;
    const inTicks = Math.ceil(durationMs / this.#deps.timing.tickMs);
    return view.hasLease(inTicks) && this.verification.quarantine() === undefined;
  }

  override stepped(): void {
    this.#reads.release();
  }

  override stepDown(target?: NodeId): void {
    this.submitRequest(target ? { kind: "transfer", target } : { kind: "step_down" }, () => {});
  }

  protected override handlers(): Handlers<RequestsOf<"raft">> {
    return {
      ...this.commonHandlers(),
      ...this.commands.handlers,
      "read here": () => this.host.withImmediateApply(() => this.router.reads.here()),
      "bootstrap report": () => encodeBootstrapReport(this.#discovery.report()),
      "member settings": () => encodeMemberSettings(this.#deps.settings),
      "log entries": (args) => serveEntries(this.#deps.log, args),
    };
  }

  #awaitsVoters(): boolean {
    const { lead, now } = this.host.state();
    const { electionMs, tickMs } = this.#deps.timing;
    if (lead === null || (now - lead.since) * tickMs >= electionMs) return false;
    return this.#membership().voters.some(({ id }) => lead.peers.get(id)?.disk === null);
  }

  #probe(id: NodeId, address: string): Promise<string | undefined> | undefined {
    const { probesMembers, own, settings, timing } = this.#deps;
    const isNew = this.#leader === own.id && !memberIds(this.#membership()).includes(id);
    if (!isNew) return undefined;
    const refusal = whyOnlyMember(own.id, settings);
    if (refusal !== undefined) return Promise.resolve(refusal);
    if (!probesMembers) return undefined;
    // A joining node waits one call timeout for the whole command.
    return probeKind(this.#peers.prospect(id, address), timing.callTimeoutMs / 2);
  }

  async #settingsOf(id: NodeId, address: string): Promise<MemberSettings | undefined> {
    const { own, settings, timing } = this.#deps;
    if (id === own.id) return settings;
    return requestMemberSettings(this.#peers.prospect(id, address), timing.callTimeoutMs / 2);
  }

  #noLeader(): ReplicationError {
    return noLeader({
      membership: this.#membership(),
      self: this.#deps.own.id,
      waitingFor: this.#discovery.reason,
      obstacle: whyNoElection(this.#healthDeps()),
      retryAfterMs: this.#deps.timing.leaderWaitMs,
      isConnected: (id) => this.#peers.isConnected(id),
    });
  }

  #membership(): Membership {
    return this.core.view(this.host.state()).membership;
  }

  protected override protocolHealth(): ModeHealth {
    return modeHealth(this.#healthDeps());
  }

  #healthDeps(): ModeHealthDeps {
    const state = this.host.state();
    const { own, timing, clock, log } = this.#deps;
    const nowMs = clock.monotonicMs();
    return {
      state,
      view: this.core.view(state),
      own,
      tickMs: timing.tickMs,
      isConnected: (id) => this.#peers.isConnected(id),
      isIsolated: () => this.host.isolation() !== undefined,
      addressOf: (id) => this.#peers.addressOf(id),
      behindMs: (index) => this.#commitTimes.behindMs(index, nowMs),
      behindBytes: (index) => lagBytes(log, index),
      waitingFor: this.#discovery.reason,
      electionMs: timing.electionMs,
      sinceTickMs: this.sinceTickMs(),
      unreadyMembers: this.unreadyMembers,
      leaderSilentMs: silentMs(state, timing),
    };
  }

  protected override position() {
    const state = this.host.state();
    return replicaPosition(state, this.core.view(state));
  }

  protected override cannotDial(leader: NodeId): boolean {
    return this.#peers.isUnreachable(leader);
  }

  override beforeCompaction(upTo: LogIndex): Promise<LogIndex> {
    return this.#membershipCheckpoint.beforeCompaction(upTo, () => this.host.state());
  }

  /**
   * At shutdown, waits for this node's leadership transfer to finish, if it is the leader and there
   * are other voters.
   */
  override async leaving(): Promise<void> {
    this.router.close();
    const isCluster = this.#membership().voters.length > 1;
    await this.waitForSuccessor(() => {
      const { role, held } = this.host.state();
      // RA-50: the vote for the successor is held until it is durable.
      return isCluster && (role === "leader" || held.length > 0);
    });
  }

  protected override async closeComponents(): Promise<void> {
    this.#discovery.close();
    await this.#diskRenewal.close();
    await this.verification.close();
    this.#peers.close();
  }

  protected override leader(): NodeId | null {
    return this.#leader;
  }

  protected override connection(id: NodeId): PeerConnection | undefined {
    return this.#peers.connection(id);
  }

  protected override otherMembers(): readonly NodeId[] {
    return memberIds(this.#membership()).filter((id) => id !== this.#deps.own.id);
  }

  protected override successors(): readonly NodeId[] {
    return this.verifiedMembers().voters.filter((id) => id !== this.#deps.own.id);
  }

  protected override verifiedMembers() {
    const membership = this.#membership();
    return {
      voters: membership.voters.map(({ id }) => id),
      learners: membership.learners.map(({ id }) => id),
      joint: isJoint(membership),
    };
  }

  protected override nameOf(id: NodeId): NodeId {
    return id;
  }

  protected override nodeOf(value: JsonValue | undefined, field: string): NodeId {
    return toId(value, field);
  }

  protected override onStateChange(): void {
    const state = this.host.state();
    if (state.configs !== this.#configs) {
      if (this.#configs === undefined) this.#announced = state.configs.at(-1)?.index;
      this.#configs = state.configs;
      const members = this.#membership();
      this.#discovery.disconnect();
      this.#placement.onMembershipChange();
      this.#peers.setMembers([...members.voters, ...members.outgoing, ...members.learners]);
    }
    this.#announceMembers(state);
    if (state.leader === this.#leader) return;
    this.#leader = state.leader;
    this.router.retry();
  }

  /** RB-11: emits a membership event, except for configurations replayed during catch-up. */
  #announceMembers({ configs, log, hard }: RaftState): void {
    const before = this.#announced;
    const newest = configs.at(-1)?.index;
    if (newest === before || this.isReplayed((log.last + 1) as LogIndex)) return;
    this.#announced = newest;
    if (before === undefined) return;
    this.host.emit(membersEvent(this.#membership(), hard.term, this.#deps.clock.wallMs()));
  }

  protected override onTick(nowMs: number): void {
    const peer = this.#leader;
    if (peer !== null && this.#deps.settings.earlyElection && this.#peers.isRefused(peer))
      this.input({ kind: "refused", peer });
    this.router.retry();
    this.#blocked?.tick();
    this.commands.tick();
    const { hard, leaderCommit } = this.host.state();
    this.#commitTimes.record(Math.max(hard.commit, leaderCommit) as LogIndex, nowMs);
  }

  protected override onSlowTick(nowMs: number): void {
    this.#peers.sweep();
    this.#peers.tryAlternateAddresses(this.#leader !== null);
    this.#announcer.tick(nowMs);
    this.#discovery.tick(nowMs);
    this.#diskRenewal.tick(this.host.state());
    if (this.#leader !== null) this.#placement.tick(nowMs);
    if (this.#deps.settings.learner && this.#leader !== null) this.#learner.tick(nowMs);
  }
}
