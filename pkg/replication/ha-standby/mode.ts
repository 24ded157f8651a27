import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.ts";
import type { Core } from "../core/effects.ts";
import type { Acknowledgeable } from "../core/state.ts";
import { ReplicationError } from "../errors.ts";
import type { Rehearsal } from "../health/rehearsals.ts";
import type { TimelineCause } from "../history/index.ts";
import type { LogHold } from "../mode/log-retention.ts";
import type { AdminResult, Handlers, ModeHealth, SettleRead } from "../mode/mode.ts";
import type { CoreRequest } from "../mode/tickets.ts";
import type { WriteCondition } from "../mode/write-queue.ts";
import { type HandoverCause, PeerMode } from "../peers/peer-mode.ts";
import { type Entry, MessageType, type PeerConnection, type PeerMessage } from "../ports/index.ts";
import { isLocalLevel, type ReadLevel } from "../replicator.ts";
import type { RequestsOf } from "../requests.ts";
import { SALVAGE_READ_BYTES } from "../salvage/salvage-files.ts";
import { type Done, flagOf, toAdminResult } from "./admin-commands.ts";
import { AppliedWaits } from "./applied-waits.ts";
import { arbiterRehearsal } from "./arbiter-rehearsal.ts";
import type { HaInput } from "./core/effects.ts";
import { isLeavingInSyncSet } from "./core/standby/wal-receiver.ts";
import type { HaState } from "./core/state.ts";
import { haHealth, primaryOf, replicaPosition } from "./health.ts";
import { LeaseKeeper } from "./lease-keeper.ts";
import type { HaHeartbeatResponse } from "./messages.ts";
import { HaMetrics } from "./metrics.ts";
import type { HaModeDeps, HaOwnEffect } from "./mode-deps.ts";
import { NodeNames } from "./node-names.ts";
import { HA_EVENTS } from "./notes.ts";
import { HaPeers } from "./peers.ts";
import { HaRouter } from "./router.ts";
import { HaSnapshots } from "./snapshots.ts";
import { WalStreamer } from "./wal-streamer.ts";

/**
 * Entries retained for a disconnected standby. A standby further behind needs a snapshot (FC-048).
 */
const RETAINED_ENTRIES_MAX = 250_000;

/** Connects the hot standby core to timers, peers, the arbiter, snapshots and salvage files. */
export class HaMode extends PeerMode<HaState, HaInput, HaOwnEffect> {
  readonly core: Core<HaState, HaInput, HaOwnEffect>;
  readonly events = HA_EVENTS;
  protected readonly transferAction = "switch over";
  protected readonly retainedEntriesMax = RETAINED_ENTRIES_MAX;
  protected readonly router: HaRouter;
  protected snapshots: HaSnapshots | undefined;
  readonly #deps: HaModeDeps;
  readonly #names: NodeNames;
  readonly #peers: HaPeers;
  readonly #streamer: WalStreamer;
  readonly #lease: LeaseKeeper;
  readonly #applied: AppliedWaits;
  readonly #metrics: HaMetrics;
  #probeMs: number;

  constructor(deps: HaModeDeps) {
    super(deps);
    const { clock, timing } = deps;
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
    this.router = new HaRouter({
      ...this.routing(),
      view: () => deps.core.view(this.host.state()),
      isExtended: (id) => this.#peers.isExtended(id),
      isConnected: (id) => this.#peers.isConnected(id),
      withLeader: (error) => this.#names.toLeader(error),
      append: (writes) => {
        this.append(writes);
        this.#streamer.flushFor(writes);
      },
      requestIndex: (callback) => this.submitRequest({ kind: "read" }, callback),
      replicas: () => this.otherMembers(),
    });
    this.#applied = new AppliedWaits({
      timers: deps.timers,
      timeoutMs: timing.retryMs,
      applied: () => this.host.applied().index,
    });
  }

  #openPeers(): HaPeers {
    return new HaPeers({
      ...this.#deps,
      disk: this.#deps.diskId,
      callTimeoutMs: this.#deps.timing.callTimeoutMs,
      role: () => this.host.view().role,
      term: () => this.host.state().hard.term,
      isPrimary: () => this.host.state().lead !== null,
      onMessage: (from, body) => {
        if (body.kind === "heartbeat") this.#deps.promises.update(body.promiseMs);
        else if (body.kind === "heartbeat_response") this.onHeartbeatResponse(from, body);
        this.input({ kind: "message", from, body });
      },
      onUnreachable: (peer) => this.input({ kind: "unreachable", peer }),
      onGone: (peer) => this.input({ kind: "gone", peer }),
      onRequest: (from, message) => this.handleRequest(from, message),
    });
  }

  /** HA-50: writes stay out of the log while a standby that they need restarts. */
  override conditions(): readonly WriteCondition[] {
    const { core, timing } = this.#deps;
    const isRestarting = (): boolean => {
      const { lead, now } = this.host.state();
      for (const { stopping, lastContactAt } of lead?.peers.values() ?? [])
        if (stopping && (now - lastContactAt) * timing.tickMs < timing.callTimeoutMs) return true;
      return false;
    };
    const refusal = () => core.view(this.host.state()).refusal;
    const standby: WriteCondition = {
      check: (isHolding) =>
        (isHolding || isRestarting()) && refusal()?.code === "NO_STANDBY" ? "hold" : "pass",
      reason: () => {
        const { code, reason = "a standby" } = refusal() ?? {};
        return code === undefined ? reason : new ReplicationError(code, reason);
      },
      appliesTo: ({ kind }) => kind === undefined && isRestarting(),
      holdMs: timing.leaderWaitMs,
    };
    return [standby, this.initialLevel.condition];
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
      state: () => this.host.state(),
      inFlight: this.#peers.inFlight,
      send: (to, batch) => this.#metrics.sending(batch, () => this.#peers.send(to, batch)),
      sent: (input) => this.host.input(input),
      sentLater: (input) => this.input(input),
    });
  }

  /**
   * HB-2: returns the event that initializes the protocol state machine from the stored log. If the
   * log was written in standalone mode, this node is treated as the most recent primary.
   */
  override recovered(applied: Position): HaInput {
    const { log, own } = this.#deps;
    const { base, last, hardState } = log;
    const wasAlone = hardState.epoch === 0 && last.index > 0;
    const hard = wasAlone ? { ...hardState, votedFor: own.id } : hardState;
    return { kind: "recovered", hard, base, last, applied, terms: log.outline().terms };
  }

  override async started(): Promise<void> {
    const host = { ...this.snapshotsHost(), isPrimary: () => this.host.state().lead !== null };
    this.snapshots = await new HaSnapshots(this.#deps, host).open();
    this.#deps.pause.bind({
      hold: (on) => this.input({ kind: "pause", on }),
      others: (command) => this.admin.atOthers(command),
    });
    await this.#peers.listen();
    this.#lease.watch();
    this.begin();
  }

  /** HA-45: confirms a promise only if a restart would keep it. */
  #withStoredPromise(response: HaHeartbeatResponse): HaHeartbeatResponse {
    return this.#deps.promises.isSufficient ? response : { ...response, leasePromise: false };
  }

  override execute(effect: HaOwnEffect): void {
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
        this.#streamer.take(effect);
        return;
      case "echo":
        this.host.input({ kind: "echoed", seq: effect.seq });
        return;
      case "ask_arbiter":
        this.#lease.ask(effect.id, effect.request);
        return;
      case "salvage":
        this.#writeSalvageFile(effect).catch((error: unknown) => this.host.fail(error));
        return;
      case "full_sync":
        void this.snapshots?.fetch(effect.from, effect.epoch, effect.minIndex);
        return;
      case "install":
        void this.snapshots?.install(effect.position);
        return;
      case "discard_copy":
        this.snapshots?.discard(effect.position);
        return;
      default:
        this.host.tickets.settle(effect);
    }
  }

  /**
   * HB-30: saves the log entries that diverge from the new primary's to a salvage file. The core
   * truncates them only after the file is durable.
   */
  async #writeSalvageFile(effect: Extract<HaOwnEffect, { kind: "salvage" }>): Promise<void> {
    const { own, log, salvageRules, salvageSnapshots, logger } = this.#deps;
    const { id, from, upTo, epoch, primary, state } = effect;
    const first = { index: from, term: log.termAt(from) ?? log.base.term };
    const origin = { node: own.id, primary, epoch, first, last: upTo };
    const read = (next: LogIndex) => {
      const entries = log.read(next, upTo, SALVAGE_READ_BYTES);
      const rejected = salvageRules?.findRejected?.(entries);
      return entries.map((entry, at) => ({ ...entry, isRejected: rejected?.[at] }));
    };
    const needsState = state && !salvageRules?.isShared?.(log.base, epoch);
    const file = await this.salvageFiles.write(
      origin,
      read,
      needsState ? () => salvageSnapshots.keep() : undefined,
    );
    const text = "[replication] Writes that only this node had are kept: nornicctl salvage list";
    logger.log("warn", "salvaged", text, { file, from, upTo, epoch, primary });
    const cause = `${this.#peers.nameOf(primary)} took over without them`;
    this.failovers.record({
      event: "salvaged",
      epoch,
      cause,
      entries: upTo - from + 1,
      salvage: file,
    });
    this.input({ kind: "salvaged", id });
  }

  override acknowledgedOnApply(upTo: LogIndex): Acknowledgeable | undefined {
    return this.#deps.core.acknowledgedOnApply(this.host.state(), upTo);
  }

  override isReadable(durationMs: number): boolean {
    const { core, timing } = this.#deps;
    const ticks = Math.ceil(durationMs / timing.tickMs);
    return (
      core.servesReadsIn(this.host.state(), ticks) && this.verification.quarantine() === undefined
    );
  }

  override read(level: ReadLevel, key: string | undefined, settle: SettleRead): void {
    // A NornicDB peer cannot authenticate.
    const mayBeRefused = this.#deps.open && !isLocalLevel(level);
    const refusal = mayBeRefused ? this.router.unconfirmableRead() : undefined;
    if (refusal === undefined) super.read(level, key, settle);
    else settle(refusal);
  }

  override explain(refusal: ReplicationError): ReplicationError {
    return this.#names.toLeader(refusal);
  }

  async #readHere(): Promise<JsonValue> {
    const position = await this.router.reads.here();
    await this.#applied.until(position.index);
    return position;
  }

  /** A promotion that may lack committed entries opens its epoch with a marker (HA-40). */
  override timelineCause(first: Entry): TimelineCause {
    if ((this.host.state().lead?.ticket ?? null) !== null) return "forced";
    return first.kind === "marker" ? "failover" : "election";
  }

  override yieldTo(peer: NodeId): void {
    this.input({ kind: "superseded", peer });
  }

  override syncOverdue(): void {
    this.input({ kind: "sync_overdue" });
  }

  override stepDown(to?: NodeId): void {
    this.submitRequest({ kind: "switchover", target: to ?? null, isApplyStalled: true }, () => {});
  }

  override stepped(): void {
    this.#applied.release();
    this.router.followPrimary();
  }

  protected override protocolHealth(): ModeHealth {
    return haHealth({
      ...this.#deps,
      state: this.host.state(),
      lagMs: this.#metrics.lagMs(),
      pausedUntilMs: this.#deps.pause.untilMs,
      unreadyMembers: this.unreadyMembers,
      isConnected: (id) => this.#peers.isConnected(id),
      // A peer that is configured by address gives its name only at the first contact.
      nameOf: (id) => this.#peers.knownNameOf(id) ?? this.host.otherWriter() ?? id,
      withNames: (text) => this.#names.replaceIds(text),
      arbiterError: this.#lease.error(this.host.state().lead !== null),
    });
  }

  protected override rehearsals(): readonly Rehearsal[] {
    const primaryEpoch = this.host.state().follow?.epoch ?? 0;
    return [...super.rehearsals(), arbiterRehearsal(this.#deps.arbiter, primaryEpoch)];
  }

  protected override position() {
    const state = this.host.state();
    return replicaPosition(state, this.#deps.core.view(state));
  }

  protected override cannotDial(primary: NodeId): boolean {
    const { now, follow } = this.host.state();
    // A standby remembers a dead primary, and still serves reads at `ONE`.
    const silentMs = (now - (follow?.lastContactAt ?? 0)) * this.#deps.timing.tickMs;
    const isAlive = silentMs < this.#deps.timing.callTimeoutMs;
    return isAlive && this.#peers.isExtended(primary) && !this.#peers.isConnected(primary);
  }

  override logHolds(): readonly LogHold[] {
    const state = this.host.state();
    const after = state.lead === null ? this.#deps.core.view(state).retainFrom : state.applied;
    return [...super.logHolds(), { holder: "salvage", after, entriesMax: RETAINED_ENTRIES_MAX }];
  }

  /** On shutdown, waits for the primary's switchover, or for the standby to leave the in-sync set. */
  override async leaving(): Promise<void> {
    this.router.close();
    await this.waitForSuccessor(() => {
      // Closing the connection would discard the request, and the standby would await the lease.
      if (this.#peers.isPromoting) return true;
      const state = this.host.state();
      return state.lead === null ? isLeavingInSyncSet(state) : state.lead.switchover !== null;
    });
  }

  protected override async closeComponents(): Promise<void> {
    this.#streamer.close();
    await this.verification.close();
    this.#peers.close();
    await this.#lease.close();
  }

  protected override successors(cause: HandoverCause): readonly NodeId[] {
    const { lead, paused } = this.host.state();
    const { autoFailover, syncMode } = this.#deps.settings;
    // In `sync`, a write waits for the slow disk whichever node is primary.
    if (cause === "slow_disk" && syncMode === "sync") return [];
    return autoFailover && !paused ? (lead?.inSync ?? []) : [];
  }

  protected override verifiedMembers() {
    return comparedMembers(this.#deps.own.id, this.#deps.peers, this.leader());
  }

  protected override leader(): NodeId | null {
    return primaryOf(this.host.state(), this.#deps.own.id);
  }

  protected override connection(id: NodeId): PeerConnection | undefined {
    return this.#peers.connection(id);
  }

  protected override otherMembers(): readonly NodeId[] {
    return this.#deps.peers.map(({ id }) => id);
  }

  protected override nameOf(id: NodeId): NodeId {
    return this.#peers.nameOf(id);
  }

  protected override nodeOf(value: JsonValue | undefined, field: string): NodeId {
    return this.#names.nodeOf(value, field);
  }

  protected override handleRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    return message.type === MessageType.fullSync && this.snapshots !== undefined
      ? this.snapshots.serve(from, message)
      : super.handleRequest(from, message);
  }

  /** The two omitted commands are sent as `switch over`. */
  protected override handlers(): Omit<
    Handlers<RequestsOf<"ha_standby">>,
    "transfer leadership" | "step down"
  > {
    const submit = (request: CoreRequest<HaInput>) =>
      new Promise<AdminResult>((settle) =>
        this.submitRequest<Done>(request, (response) =>
          settle(toAdminResult(response, this.host.view().term, (id) => this.nameOf(id))),
        ),
      );
    return {
      ...this.commonHandlers(),
      ...this.#deps.pause.handlers,
      promote: (args) => {
        const force = flagOf(args, "force");
        return submit({ kind: "promote", force, othersStopped: flagOf(args, "others_stopped") });
      },
      "switch over": (args) => {
        const target = args.target === undefined ? null : this.nodeOf(args.target, "target");
        return submit({ kind: "switchover", target });
      },
      "read index": () => this.host.isolation() ?? submit({ kind: "read" }),
      "read here": () => this.host.withImmediateApply(() => this.#readHere()),
    };
  }

  protected override onStateChange(): void {
    const { lead } = this.host.state();
    this.#metrics.follow(lead, this.#deps.core.view(this.host.state()).lagEntries);
  }

  protected override onTick(nowMs: number): void {
    this.router.retry();
    if (nowMs - this.#probeMs < this.#deps.timing.probeMs) return;
    this.#probeMs = nowMs;
    this.#peers.probe();
  }

  protected override onSlowTick(): void {
    this.#peers.sweep();
    this.#deps.pause.tick();
    this.#metrics.measure(this.host.state());
  }
}

/**
 * HB-12: returns the membership for replica verification. The primary is the only voter, so that a
 * comparison needs no majority of the nodes.
 */
export function comparedMembers(
  self: NodeId,
  peers: readonly { readonly id: NodeId }[],
  primary: NodeId | null,
) {
  const reference = primary ?? self;
  const learners = [self, ...peers.map(({ id }) => id)].filter((id) => id !== reference);
  return { voters: [reference], learners, joint: false, isPair: true };
}
