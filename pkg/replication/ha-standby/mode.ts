import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.js";
import type { LogLevel } from "../../runtime/index.js";
import type { Acknowledgeable } from "../core/state.js";
import {
  CLUSTER_DIAGNOSTICS_ACTION,
  DIAGNOSTICS_ACTION,
  toClusterDiagnostics,
} from "../diagnostics.js";
import type { Core } from "../driver/effects.js";
import type {
  AdminCommand,
  Mode,
  ModeHealth,
  SettleAdminCommand,
  SettleRead,
} from "../driver/mode.js";
import { FrontEnds } from "../driver/peers/front-ends.js";
import { MEMBER_REQUEST, type NamedPeer } from "../driver/peers/member-requests.js";
import { PeerMode } from "../driver/peers/peer-mode.js";
import type { Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { TimelineCause } from "../history/index.js";
import { type Entry, MessageType, type PeerConnection, type PeerMessage } from "../ports/index.js";
import type { ReadLevel } from "../replicator.js";
import { Upgrade } from "../upgrade/index.js";
import { VERIFY_LIMITS, type Verification } from "../verification/index.js";
import { HaAdminCommands } from "./admin-commands.js";
import type { HaInput } from "./core/effects.js";
import type { HaState } from "./core/state.js";
import { HaWrites } from "./ha-writes.js";
import { haHealth, primaryOf, replicaPosition } from "./health.js";
import { LeaseKeeper } from "./lease-keeper.js";
import { HaMetrics } from "./metrics.js";
import type { HaModeDeps, HaOwnEffect } from "./mode-deps.js";
import { NodeNames } from "./node-names.js";
import { NOTES } from "./notes.js";
import { HaPeers, type PeerAddress } from "./peers.js";
import { HaReads, READ_LOCAL_ACTION } from "./reads.js";
import { SalvageCommands } from "./salvage/salvage-commands.js";
import { SALVAGE_READ_BYTES } from "./salvage/salvage-files.js";
import type { HaSnapshots } from "./snapshots.js";
import { WalStreamer } from "./wal-streamer.js";

/**
 * Entries retained for a disconnected standby. A standby further behind needs a snapshot (FC-048).
 */
const RETAINED_ENTRIES_MAX = 250_000;
/** Timeout of the request that fetches the addresses on which another node serves clients. */
const FRONT_ENDS_CALL_MS = 1_000;

/**
 * Runs the core (the pure state machine of the hot standby protocol). Connects it to timers, peers,
 * the external lease service, snapshots, admin commands, and the salvage files that keep writes
 * discarded by a failover.
 */
export class HaMode
  extends PeerMode<HaState, HaInput>
  implements Mode<HaState, HaInput, HaOwnEffect>
{
  readonly core: Core<HaState, HaInput, HaOwnEffect>;
  readonly #deps: HaModeDeps;
  readonly #names: NodeNames;
  readonly #peers: HaPeers;
  readonly #streamer: WalStreamer;
  readonly #lease: LeaseKeeper;
  protected readonly adminCommands: HaAdminCommands;
  readonly #reads: HaReads;
  readonly #writes: HaWrites;
  readonly #salvage: SalvageCommands;
  readonly #frontEnds: FrontEnds;
  protected readonly verification: Verification;
  protected readonly upgrade: Upgrade;
  readonly #metrics: HaMetrics;
  #snapshots: HaSnapshots | undefined;
  #probeMs: number;

  constructor(deps: HaModeDeps) {
    super(deps);
    const { clock, timing, own } = deps;
    this.#deps = deps;
    this.core = {
      ...deps.core,
      step: (state, input) => this.#names.translate(deps.core.step(state, input)),
      view: (state) => this.#names.view(deps.core.view(state)),
    };
    this.#names = new NodeNames({ ...deps, of: () => this.#peers, primary: () => this.leader() });
    this.#probeMs = clock.monotonicMs();
    this.#metrics = new HaMetrics({ ...deps, nameOf: (id) => this.#peers.nameOf(id) });
    this.#peers = this.#openPeers();
    this.#streamer = this.#openStreamer();
    this.#lease = this.#openLease();
    this.#writes = new HaWrites({
      ...timing,
      self: own.id,
      clock,
      view: () => deps.core.view(this.bound().state()),
      graceMs: () => this.bound().graceMs(),
      isExtended: (id) => this.#peers.isExtended(id),
      isConnected: (id) => this.#peers.isConnected(id),
      withLeader: (error) => this.#names.toLeader(error),
      append: (writes) => {
        this.append(writes);
        this.#streamer.flushFor(writes);
      },
      call: (to, message, timeoutMs) => this.call(to, message, timeoutMs),
    });
    this.#salvage = new SalvageCommands({
      files: deps.salvage,
      guards: deps.guards,
      primary: () => this.leader(),
      offer: (writes) => this.#writes.offer(writes),
    });
    this.#frontEnds = new FrontEnds({
      self: own.id,
      peers: () => deps.peers.map(({ id }) => id),
      call: (to, message) => this.call(to, message, FRONT_ENDS_CALL_MS),
    });
    this.adminCommands = new HaAdminCommands({
      self: own.id,
      idOf: (name) => this.#names.idOf(name),
      nameOf: (id) => this.#peers.nameOf(id),
      primary: () => this.leader(),
      term: () => this.bound().view().term,
      ask: (request, owner) => this.submitRequest(request, owner),
      call: (to, message, action) => this.call(to, message, this.#commandTimeoutMs(action)),
      work: (action, args) =>
        this.#handlerOf(action, args) ??
        deps.pause.work(action, args) ??
        this.#salvage.work(action, args),
    });
    this.verification = deps.openVerification(
      this.verificationHost("switch over", (id) => this.#peers.nameOf(id)),
    );
    this.upgrade = this.#openUpgrade();
    this.#reads = new HaReads({
      ...deps,
      self: own.id,
      applyTimeoutMs: timing.retryMs,
      nameOf: (id) => this.#peers.nameOf(id),
      primary: () => this.leader(),
      position: () => this.bound().applied(),
      ask: (owner) => this.submitRequest({ kind: "read" }, owner),
      runCommand: (node, command) => this.adminCommands.at(node, command),
      quarantine: () => this.verification.quarantine(),
    });
  }

  /**
   * The timeout of an admin command. Comparing the replicas' data reads all of it, so that command
   * gets a much longer timeout.
   */
  #commandTimeoutMs(action: string): number {
    const { retryMs, callTimeoutMs } = this.#deps.timing;
    if (action === "verify" || action === "reseed" || action === "keep replica")
      return 2 * VERIFY_LIMITS.responseMsMax;
    return action === DIAGNOSTICS_ACTION ? callTimeoutMs : retryMs;
  }

  #openUpgrade(): Upgrade {
    return new Upgrade({
      self: this.#deps.nodeId,
      level: this.#deps.level,
      others: (command) => this.#sendToOthers(command),
      append: (write) => this.append([write]),
    });
  }

  /** Sends an admin command to every other node. */
  #sendToOthers(command: AdminCommand) {
    return Promise.all(
      this.#deps.peers.map(async ({ id }) => ({
        node: this.#peers.nameOf(id),
        response: await this.adminCommands.at(id, command),
      })),
    );
  }

  #openPeers(): HaPeers {
    return new HaPeers({
      ...this.#deps,
      callTimeoutMs: this.#deps.timing.callTimeoutMs,
      role: () => this.bound().view().role,
      term: () => this.bound().state().hard.term,
      isPrimary: () => this.bound().state().lead !== null,
      onMessage: (from, body) => this.input({ kind: "message", from, body }),
      onUnreachable: (peer) => this.input({ kind: "unreachable", peer }),
      onGone: (peer) => this.input({ kind: "gone", peer }),
      onRequest: (from, message) => this.#handleRequest(from, message),
    });
  }

  /** Handles the peer requests that bypass the core. */
  async #handleRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    switch (message.type) {
      case MessageType.installSnapshot:
        // While the node is starting, snapshot transfer is not set up yet and the request fails.
        if (this.#snapshots !== undefined) return this.#snapshots.handle(from, message);
        break;
      case MessageType.fullSync:
        if (this.#snapshots !== undefined) return this.#snapshots.serve(from, message);
        break;
      case MessageType.forward:
        return this.#writes.take(message);
      case MessageType.verify:
        return this.verification.handle(message);
      case MessageType.coordinate:
        return this.handleCoordinate(message);
      case MessageType.order:
        return this.adminCommands.handle(message);
    }
    throw new ReplicationError(
      "INVALID",
      `mode ha_standby does not support message type ${message.type}`,
    );
  }

  #openLease(): LeaseKeeper {
    return new LeaseKeeper({
      ...this.#deps,
      self: this.#deps.own.id,
      nameOf: (id) => this.#peers.knownNameOf(id),
      idOf: (name) => this.#peers.idOf(name),
      ttlMs: this.#deps.timing.leaseTtlMs,
      input: (input) => this.input(input),
    });
  }

  #openStreamer(): WalStreamer {
    return new WalStreamer({
      ...this.#deps,
      ...this.#deps.timing,
      commitsOnReceipt: this.#deps.syncMode === "semi_sync",
      state: () => this.bound().state(),
      hasCapacity: (to) => this.#peers.hasCapacity(to),
      send: (to, batch) => this.#metrics.sending(batch, () => this.#peers.send(to, batch)),
      sent: (input) => this.bound().input(input),
      sentLater: (input) => this.input(input),
    });
  }

  /**
   * HB-2: returns the event that initializes the protocol state machine from the stored log. If the
   * log was written in standalone mode, this node is treated as the most recent primary.
   */
  recovered(applied: Position): HaInput {
    const { log, own } = this.#deps;
    const { base, last, hardState } = log;
    const wasAlone = hardState.epoch === 0 && last.index > 0;
    const hard = wasAlone ? { ...hardState, votedFor: own.id } : hardState;
    return { kind: "recovered", hard, base, last, applied, terms: log.outline().terms };
  }

  async started(): Promise<void> {
    const host = this.bound();
    this.#snapshots = await this.#deps.openSnapshots({
      input: (input) => this.input(input),
      term: () => host.state().hard.term,
      isPrimary: () => host.state().lead !== null,
      applied: () => host.applied(),
      connection: (id) => this.#peers.connection(id),
      restored: (position) => host.restored(position),
      exclusively: (body) => host.exclusively(body),
      fail: (error) => host.fail(error),
      takeForced: (snapshot) => this.verification.acceptSnapshot(snapshot),
    });
    this.#deps.pause.bind({
      hold: (on) => this.input({ kind: "pause", on }),
      others: (command) => this.#sendToOthers(command),
    });
    await this.#peers.listen();
    this.#lease.watch();
    this.begin();
  }

  carryOut(effect: HaOwnEffect): void {
    switch (effect.kind) {
      case "send":
        this.#peers.send(effect.to, effect.body);
        return;
      case "send_entries":
        this.#streamer.take(effect);
        return;
      case "echo":
        this.bound().input({ kind: "echoed", seq: effect.seq });
        return;
      case "ask_arbiter":
        this.#lease.ask(effect.id, effect.request);
        return;
      case "salvage":
        this.#writeSalvageFile(effect).catch((error: unknown) => this.bound().fail(error));
        return;
      case "full_sync":
        void this.#snapshots?.fetch(effect.from, effect.epoch, effect.minIndex);
        return;
      case "install":
        void this.#snapshots?.install(effect.position);
        return;
      case "discard_copy":
        this.#snapshots?.discard(effect.position);
        return;
      default:
        this.bound().tickets.settle(effect);
    }
  }

  /**
   * HB-30: saves the log entries that diverge from the new primary's to a salvage file. The core
   * truncates them only after the file is durable.
   */
  async #writeSalvageFile(effect: Extract<HaOwnEffect, { kind: "salvage" }>): Promise<void> {
    const { own, log, salvage, salvageSnapshots, failovers, logger } = this.#deps;
    const { id, from, upTo, epoch, primary, state } = effect;
    const first = { index: from, term: log.termAt(from) ?? log.base.term };
    const origin = { node: own.id, primary, epoch, first, last: upTo };
    const read = (next: LogIndex) => log.read(next, upTo, SALVAGE_READ_BYTES);
    const file = await salvage.write(
      origin,
      read,
      state ? () => salvageSnapshots.keep() : undefined,
    );
    const text = "[replication] Writes that only this node had are kept: nornicctl salvage list";
    logger.log("warn", "salvaged", text, { file, from, upTo, epoch, primary });
    const cause = `${this.#peers.nameOf(primary)} took over without them`;
    failovers.record({ event: "salvaged", epoch, cause, entries: upTo - from + 1, salvage: file });
    this.input({ kind: "salvaged", id });
  }

  propose(writes: readonly Write[]): void {
    this.#writes.submit(writes);
  }

  acknowledgedOnApply(upTo: LogIndex): Acknowledgeable | undefined {
    return this.#deps.core.acknowledgedOnApply(this.bound().state(), upTo);
  }

  explain(refusal: ReplicationError): ReplicationError {
    return this.#names.toLeader(refusal);
  }

  read(level: ReadLevel, _key: string | undefined, settle: SettleRead): void {
    this.#reads.begin(level, settle);
  }

  order(command: AdminCommand, settle: SettleAdminCommand): void {
    if (this.beginUpgrade(command, settle) || this.beginMemberCall(command, settle)) return;
    if (command.action === CLUSTER_DIAGNOSTICS_ACTION) {
      void this.#collectDiagnostics().then(settle);
      return;
    }
    if (command.action !== "front ends") {
      this.adminCommands.begin(command, settle);
      return;
    }
    void this.#frontEnds.collect(command.args).then((result) => settle(this.#names.byName(result)));
  }

  /** A promotion that may lack committed entries opens its epoch with a marker (HA-40). */
  timelineCause(first: Entry): TimelineCause {
    if ((this.bound().state().lead?.ticket ?? null) !== null) return "forced";
    return first.kind === "marker" ? "failover" : "election";
  }

  yieldTo(peer: NodeId): void {
    this.input({ kind: "superseded", peer });
  }

  abdicate(): void {
    this.submitRequest({ kind: "switchover", target: null, isApplyStalled: true }, () => {});
  }

  async #collectDiagnostics(): Promise<JsonValue> {
    const { own, peers } = this.#deps;
    const command = { action: DIAGNOSTICS_ACTION, args: {} };
    const ask = async ({ id }: PeerAddress) => ({
      node: id,
      response: await this.adminCommands.at(id, command),
    });
    const others = await Promise.all(peers.map(ask));
    return this.#names.byName(toClusterDiagnostics(own.id, this.diagnostics(), others));
  }

  stepped(): void {
    this.#reads.release();
  }

  describe(note: string): { readonly level: LogLevel; readonly text: string } {
    return NOTES[note] ?? { level: "info", text: `[replication] ${note}` };
  }

  noted(event: string, cause: string): void {
    if (NOTES[event]?.inHistory !== true) return;
    this.#deps.failovers.record({ event, epoch: this.bound().state().hard.term, cause });
  }

  health(): ModeHealth {
    const health = haHealth({
      ...this.#deps,
      state: this.bound().state(),
      lagMs: this.#metrics.lagMs(),
      pausedUntilMs: this.#deps.pause.untilMs,
      isConnected: (id) => this.#peers.isConnected(id),
      nameOf: (id) => this.#peers.nameOf(id),
    });
    return { ...health, catchingUp: this.catchingUp() };
  }

  protected override position() {
    const state = this.bound().state();
    return replicaPosition(state, this.#deps.core.view(state));
  }

  async beforeCompaction(upTo: LogIndex): Promise<LogIndex> {
    const { core, log } = this.#deps;
    const { retainFrom } = core.view(this.bound().state());
    const kept = Math.max(retainFrom, log.last.index - RETAINED_ENTRIES_MAX);
    return Math.min(upTo, kept, this.#snapshots?.neededAfter() ?? upTo) as LogIndex;
  }

  /** On shutdown, resolves when the primary's switchover has completed or timed out. */
  async leaving(): Promise<void> {
    this.#writes.close();
    await this.waitForSuccessor(() => (this.bound().state().lead?.switchover ?? null) !== null);
  }

  protected override async closeComponents(): Promise<void> {
    this.#streamer.close();
    await this.verification.close();
    this.#peers.close();
    await this.#lease.close();
    await this.#deps.transport.close();
    await this.#snapshots?.close();
  }

  protected override verifiedMembers() {
    return comparedMembers(this.#deps.own.id, this.#deps.peers, this.leader());
  }

  protected override leader(): NodeId | null {
    return primaryOf(this.bound().state(), this.#deps.own.id);
  }

  protected override connection(id: NodeId): PeerConnection | undefined {
    return this.#peers.connection(id);
  }

  protected override namedPeers(): readonly NamedPeer[] {
    return this.#deps.peers.map(({ id }) => ({ id, name: this.#peers.nameOf(id) }));
  }

  protected override snapshots(): HaSnapshots | undefined {
    return this.#snapshots;
  }

  #handlerOf(action: string, args: AdminCommand["args"]): (() => Promise<JsonValue>) | undefined {
    if (action === "verify") return () => this.verification.verify();
    if (action === "keep replica") {
      return async () =>
        this.verification.keep(
          this.adminCommands.nodeOf(args.node_id, "node_id"),
          args.successor === true,
        );
    }
    if (action === "reseed") {
      return async () =>
        this.verification.reseed(this.adminCommands.nodeOf(args.node_id, "node_id"));
    }
    if (action === READ_LOCAL_ACTION) {
      return () => this.bound().withImmediateApply(() => this.#reads.readLocally());
    }
    if (action === MEMBER_REQUEST) return () => this.serveMember(args);
    if (action === "failovers") return async () => this.#deps.failovers.list() as never;
    if (action === DIAGNOSTICS_ACTION) return async () => ({ ...this.diagnostics() }) as never;
    if (action === "front ends") return async () => this.#frontEnds.own;
    if (action === "describe") return async () => ({ ...this.bound().health() }) as never;
    const result = this.upgrade.queryLocal(action);
    return result === undefined ? this.upgrade.work(action) : async () => result;
  }

  protected override onStateChange(): void {
    const { lead } = this.bound().state();
    this.#metrics.follow(lead, this.#deps.core.view(this.bound().state()).lagEntries);
  }

  protected override onTick(nowMs: number): void {
    this.#writes.retry();
    if (nowMs - this.#probeMs < this.#deps.timing.probeMs) return;
    this.#probeMs = nowMs;
    this.#peers.probe();
  }

  protected override onSlowTick(): void {
    this.#peers.sweep();
    this.#deps.pause.tick();
    this.#metrics.measure(this.bound().state());
  }
}

/**
 * HB-12: returns the membership for replica verification, which compares the nodes' data. The
 * primary is the only voter, so its data is the reference and a standby that differs is repaired.
 */
export function comparedMembers(
  self: NodeId,
  peers: readonly { readonly id: NodeId }[],
  primary: NodeId | null,
) {
  const reference = primary ?? self;
  const learners = [self, ...peers.map(({ id }) => id)].filter((id) => id !== reference);
  return { voters: [reference], learners, joint: false };
}
