import { closeAllInOrder, type JsonValue, type NodeId, type Position } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Cancel, Clock, Metrics, Timers } from "../../runtime/index.ts";
import type { AbortingStateMachine } from "../abort/aborting-state-machine.ts";
import { toReplicationError } from "../admin/admin-rpc.ts";
import { problem, problemIf } from "../catalogue.ts";
import { type CoreView, lagOf } from "../core/effects.ts";
import { ReplicationError } from "../errors.ts";
import { ProblemLog } from "../health/problem-log.ts";
import { reportProblems } from "../health/report-problems.ts";
import { verdictOf } from "../health/verdict.ts";
import type { Health } from "../health-types.ts";
import type { LevelProtection } from "../history/health.ts";
import type { BookmarkTimelines, HistoryGate, NodeHistory } from "../history/index.ts";
import { info } from "../mode/events.ts";
import { expiredUnsent } from "../mode/expiry.ts";
import { LargeEntries } from "../mode/large-entries.ts";
import { LatencyHistory } from "../mode/latency-history.ts";
import { type ArchiveHost, type LogArchive, ownershipOf, refusalOf } from "../mode/log-archive.ts";
import type {
  AdminCommand,
  AdminResult,
  AdminTimeout,
  MemberRequest,
  Mode,
  ModeHost,
} from "../mode/mode.ts";
import { admitByTerm, isFenced } from "../mode/term-fence.ts";
import { TicketBook, type WaitingCalls, type Write, type WriteResult } from "../mode/tickets.ts";
import type { ReadRequest } from "../mode/waiting-reads.ts";
import type { GateHost, WriteGate } from "../mode/write-gate.ts";
import { WriteQueue } from "../mode/write-queue.ts";
import type { ConflictEvent } from "../ports/conflict-events.ts";
import { type Entry, type LogStore, StateMachineError } from "../ports/index.ts";
import type { HealthProblem } from "../problem.ts";
import type { Mode as ModeName, ReplicatorEvent } from "../replicator.ts";
import type { SetAside } from "../set-aside/index.ts";
import type { FailedRange } from "../skip/apply-progress.ts";
import type { FormatLevelCache } from "../upgrade/format-level-cache.ts";
import type { ApplyWatchdog } from "./apply-watchdog.ts";
import { Compactor } from "./compactor.ts";
import { DiskMonitor, type DiskMonitorDeps } from "./disk-monitor.ts";
import { Driver, type TicketResult } from "./driver.ts";
import { HistoryKeeper } from "./history-keeper.ts";
import { LeaseMirror } from "./lease-mirror.ts";
import { LogPresence } from "./log-presence.ts";
import { NodeReads } from "./node-reads.ts";
import { ReadLeaseGrantor } from "./read-lease.ts";
import { checkLogMatchesState } from "./recovery-check.ts";
import { Scrubber } from "./scrubber.ts";
import { SpaceReclaimer } from "./space-reclaimer.ts";
import { SyncWatchdog } from "./sync-watchdog.ts";

export interface NodeIdentity {
  readonly mode: ModeName;
  readonly nodeId: NodeId;
  readonly clusterId: string;
}

type Kind = { readonly kind: string };

export interface NodeDeps<State, I extends Kind, E extends Kind> extends DiskMonitorDeps {
  readonly identity: NodeIdentity;
  readonly mode: Mode<State, I, E>;
  readonly log: LogStore;
  /** Undefined if the state machine has no format levels. */
  readonly level?: FormatLevelCache | undefined;
  readonly protections?: readonly LevelProtection[] | undefined;
  /** The identity of the log. Without it, entries are identified by their terms alone. */
  readonly history?: NodeHistory | undefined;
  /** Compares that identity with the peers'. */
  readonly historyGate?: HistoryGate | undefined;
  /** Detects a stalled state machine. If undefined, applies have no timeout. */
  readonly watchdog?: Pick<ApplyWatchdog, "stall"> | undefined;
  readonly aborting?:
    | Pick<AbortingStateMachine, "undecided" | "writeRefusal" | "leave" | "overruling">
    | undefined;
  readonly suspects?: FailedRange | undefined;
  readonly setAside?: Pick<SetAside, "health"> | undefined;
  /** Creates the write gate. Without one, no locks exist and every write is admitted. */
  readonly openGate?: ((host: GateHost) => WriteGate) | undefined;
  /** Creates the continuous backup, if one is configured. */
  readonly openArchive?: ((host: ArchiveHost) => LogArchive) | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: Metrics;
  readonly listener: NodeListener;
}

/**
 * A write from this node's client. `call` is the number that matches the request to its response.
 */
export interface ClientWrite extends Omit<Write, "kind" | "deadlineMs" | "isRetry" | "onResult"> {
  readonly call: number;
  /** The time left until its deadline, because the client's clock has another origin. */
  readonly timeoutMs?: number | undefined;
}

export interface ClientResult {
  readonly call: number;
  readonly result: WriteResult;
}

export interface NodeListener {
  onResults(results: readonly ClientResult[]): void;
  onRead(call: number, outcome: Position | ReplicationError): void;
  onAdminResult(call: number, outcome: JsonValue | ReplicationError): void;
  onMemberRequest?(request: MemberRequest): Promise<string>;
  onEvent(event: ReplicatorEvent | ConflictEvent): void;
  onTimelines?(timelines: BookmarkTimelines): void;
  /** For this long from now, default write timeouts do not expire. */
  onGrace?(ms: number): void;
  onFailure(error: Error): void;
}

/**
 * Minimum interval between leadership transfers caused by a stalled state machine. Without it, an
 * entry that stalls every replica would cause an election each second.
 */
const STEP_DOWN_INTERVAL_MS = 5_000;
/** Time that a stopping node has for the backup's last upload, beyond what draining left unused. */
const ARCHIVE_EXTRA_MS = 1_000;

/**
 * One replication node on one thread. It runs recovery, the core and its driver, admission control
 * and housekeeping. It owns the log and the state machine that it is given.
 */
export class ReplicationNode<State, I extends Kind, E extends Kind> {
  readonly readLease: ReadLeaseGrantor = new ReadLeaseGrantor({
    isReadable: (durationMs) => this.#isReadable(durationMs),
    isLocallyReadable: () => this.#deps.mode.isLocallyReadable() && !this.#readError(true),
    view: () => this.#driver.view(),
    applied: () => this.#driver.applier.applied,
    mirror: (value) => {
      this.#leaseMirror ??= new LeaseMirror(this.#deps.fileSystem, this.#deps.dataDirectory);
      this.#leaseMirror.publish(value);
    },
  });
  #leaseMirror: LeaseMirror | undefined;
  readonly #deps: NodeDeps<State, I, E>;
  readonly #driver: Driver<State, I, E>;
  readonly #ready: PromiseWithResolvers<void> = Promise.withResolvers<void>();
  readonly #reads: NodeReads;
  readonly #compactor: Compactor;
  readonly #disk: DiskMonitor;
  readonly #space: SpaceReclaimer;
  readonly #syncs: SyncWatchdog;
  readonly #scrubber: Scrubber;
  readonly #queue: WriteQueue;
  readonly #gate: WriteGate | undefined;
  readonly #archive: LogArchive | undefined;
  readonly #history: HistoryKeeper | undefined;
  readonly #problemLog: ProblemLog;
  readonly #logPresence: LogPresence;
  #pendingCount = 0;
  #pendingBytes = 0;
  /**
   * Number of pending requests from other nodes that wait for entries to be applied. While it is
   * above 0, committed entries are applied at once instead of being delayed to form a batch.
   */
  #urgentCount = 0;
  readonly #tickets = new TicketBook();
  /** Responses buffered for the client, which receives them in one message. */
  #results: ClientResult[] = [];
  /** When each admitted write among `#results` arrived. */
  readonly #resultStartsMs: number[] = [];
  readonly #largeEntries: LargeEntries;
  readonly #latency: LatencyHistory;
  #drained: PromiseWithResolvers<void> | undefined;
  #lastView: CoreView;
  #housekeeping: Cancel | undefined;
  #retry: Cancel | undefined;
  /** The last reason why the node could not serve, as reported to event listeners. */
  #lastOutage: string | undefined;
  /** See `ModeHost.unready`. */
  #unready: string | undefined;
  #hasLoggedTolerance = false;
  #nextStepDownMs = Number.NEGATIVE_INFINITY;
  /** Requests for health still arrive while the log, which it reads, is being closed. */
  #finalHealth: Health | undefined;
  #closing: Promise<void> | undefined;

  private constructor(deps: NodeDeps<State, I, E>, applied: Position) {
    this.#deps = deps;
    const { mode } = deps;
    this.#syncs = new SyncWatchdog(deps);
    this.#latency = new LatencyHistory(deps.clock);
    this.#largeEntries = new LargeEntries({
      clock: deps.clock,
      commitTimeoutMs: deps.limits.commitTimeoutMs,
      onChange: (ms) => deps.listener.onGrace?.(ms),
    });
    this.#reads = new NodeReads({
      clock: deps.clock,
      pendingReadsMax: deps.limits.pendingReadsMax,
      view: () => this.#driver.view(),
      applied: () => this.#driver.applier.applied,
      catchUp: () => this.#driver.applier.catchUp(),
      requestPosition: ({ level, key }, settle) => mode.read(level, key, settle),
      // A lost state skips entries, which must not release the reads that wait for them.
      respond: (call, outcome) => deps.listener.onRead(call, this.#lostError() ?? outcome),
    });
    const listener = {
      onResults: (results: readonly TicketResult[]) => this.#onResults(results),
      onNote: (event: string, reason: string) => this.#onNote(event, reason),
      beforeEffects: () => this.readLease.check(),
      onStep: () => this.#onStep(),
      onNewTerm: (first: Entry) => this.#history?.onNewTerm(first),
      onAppend: (entries: readonly Entry[]) => this.#onAppend(entries),
      onSync: (ms: number) => {
        this.#latency.sync(ms);
        this.#syncs.onSync(ms);
        mode.synced(ms);
      },
      onFailure: (error: Error) => this.#onFailure(error),
    };
    const execute = (effect: E) => mode.execute(effect);
    const atMarker = mode.atMarker.bind(mode);
    const isAwaited = () => this.#isAwaited();
    const groupEnd = () => this.#gate?.groupEnd;
    const driverDeps = { ...deps, listener, execute, atMarker, isAwaited, groupEnd };
    this.#driver = new Driver(mode.core, driverDeps, applied);
    this.#lastView = this.#driver.view();
    this.#compactor = new Compactor({
      ...deps,
      beforeCompaction: (upTo) => mode.beforeCompaction(upTo),
      compactable: (target, cause) => this.#space.compactable(target, cause),
      cut: (base) => mode.compacted(base),
      detectRollback: () => this.#driver.applier.detectRollback(),
    });
    this.#disk = new DiskMonitor(
      deps,
      (check) => this.#driver.input({ kind: "disk", ...check }),
      () => void this.#space.compactEarly(),
    );
    this.#space = this.#openSpaceReclaimer();
    this.#scrubber = new Scrubber({
      ...deps,
      intervalMs: deps.limits.scrubIntervalMs,
      onCorruption: (found) => mode.setCorruption(found),
    });
    this.#gate = deps.openGate?.(this.#gateHost());
    this.#archive = deps.openArchive?.(this.#archiveHost());
    this.#history = deps.history && this.#openHistory(deps.history);
    this.#problemLog = new ProblemLog({ ...deps, problems: () => this.health().problems });
    this.#logPresence = new LogPresence(deps);
    const conditions = mode.conditions();
    const all = this.#archive ? [...conditions, ownershipOf(this.#archive)] : conditions;
    this.#queue = new WriteQueue(all, deps.clock, (writes) => this.#append(writes));
    mode.bind(this.#modeHost(conditions.length));
  }

  #openSpaceReclaimer(): SpaceReclaimer {
    return new SpaceReclaimer({
      ...this.#deps,
      compactor: this.#compactor,
      disk: this.#disk,
      view: () => this.#lastView,
      isFull: () =>
        this.#lastView.reason !== null &&
        this.#deps.mode.health().problems.some(({ code }) => code === "disk_full"),
      holds: (target) => this.#deps.mode.logHolds().concat(this.#archive?.logHold(target) ?? []),
    });
  }

  #openHistory(history: NodeHistory): HistoryKeeper {
    const { identity, mode, listener } = this.#deps;
    return new HistoryKeeper({
      ...this.#deps,
      mode: identity.mode,
      history,
      view: () => this.#driver.view(),
      isLevelUndecided: () => mode.isLevelUndecided(),
      causeOf: (first) => mode.timelineCause(first),
      publish: (timelines) => listener.onTimelines?.(timelines),
    });
  }

  #modeHost(conditionCount: number): ModeHost<State, I> {
    return {
      mode: this.#deps.identity.mode,
      handlers: this.#handlers(),
      tickets: this.#tickets,
      input: (input) => this.#driver.input(input),
      queue: this.#queue,
      append: (writes) => this.#queue.admit(writes, conditionCount),
      state: () => this.#driver.state,
      view: () => this.#driver.view(),
      applied: () => this.#driver.applier.applied,
      graceMs: () => this.#largeEntries.graceMs,
      spareBytes: () => this.#disk.spareBytes(),
      health: () => this.health(),
      unready: () => this.#unready,
      latencyHistory: () => this.#latency.minutes(),
      logHistory: () => this.#history?.describeLog() ?? null,
      restored: (position) => this.#driver.applier.restored(position),
      withImmediateApply: (work) => this.#withImmediateApply(work),
      exclusively: (body) => this.#driver.exclusively(body),
      coordinate: (request, from) => this.#handleAtGate(request, from),
      beforeHandover: (handOver) =>
        this.#gate?.beforeHandover ? this.#gate.beforeHandover(handOver) : void handOver(),
      serveMember: async (request) =>
        (await this.#deps.listener.onMemberRequest?.(request)) ?? null,
      peerAhead: () => this.#deps.historyGate?.peerAhead(),
      isolation: () => this.#history?.leaderRefusal(),
      otherWriter: () => this.#history?.otherWriter(this.#deps.identity.nodeId),
      emit: (event) => this.#deps.listener.onEvent(event),
      fail: (error) => this.#driver.fail(error),
    };
  }

  #archiveHost(): ArchiveHost {
    const driver = this.#driver;
    return {
      view: () => driver.view(),
      applied: () => driver.applier.applied,
      isDrained: () =>
        this.#pendingCount === 0 && driver.applier.applied.index >= driver.view().commitIndex,
    };
  }

  #gateHost(): GateHost {
    const { log, identity, mode } = this.#deps;
    return {
      log,
      isReplicated: identity.mode !== "standalone",
      view: () => this.#driver.view(),
      appliedIndex: () => this.#driver.applier.applied.index,
      isConnected: (node) => mode.isConnected(node),
      confirmLeadership: () =>
        new Promise((resolve, reject) =>
          mode.read("LEADER", undefined, (outcome) => {
            const result = this.#history?.leaderRefusal() ?? outcome;
            if (result instanceof ReplicationError) reject(result);
            else resolve();
          }),
        ),
    };
  }

  /**
   * Recovers the node: syncs the log and replays its committed entries. Resolves when the node is
   * serving.
   * @throws ReplicationError `STORAGE_FAILED` if the log and the state machine do not match
   */
  static async start<State, I extends Kind, E extends Kind>(
    deps: NodeDeps<State, I, E>,
  ): Promise<ReplicationNode<State, I, E>> {
    const { log, mode, logger, stateMachine } = deps;
    const applied = await stateMachine.getWALPosition();
    checkLogMatchesState(log, applied);
    const node = new ReplicationNode(deps, applied);
    const behind = log.last.index - applied.index;
    if (behind > 0) {
      logger.log("info", "replay_started", "Replaying the log into the state machine", {
        entries: behind,
      });
    }
    node.#history?.starting();
    node.#driver.input(mode.recovered(applied));
    deps.historyGate?.bind({
      view: () => node.#driver.view(),
      yieldTo: (peer) => mode.yieldTo(peer),
      setFenced: (isFenced) => mode.setFenced(isFenced),
      fail: (error) => node.#driver.fail(error),
    });
    await node.#ready.promise;
    await mode.started();
    node.#logFaultTolerance();
    node.#scheduleHousekeeping();
    node.#scrubber.start();
    if (node.#archive !== undefined) await node.#archive.start();
    return node;
  }

  /** Submits writes. Each gets exactly one response, delivered to the node's result listener. */
  propose(writes: readonly ClientWrite[]): void {
    const accepted: Write[] = [];
    const sinceMs = this.#deps.clock.monotonicMs();
    const failure = this.#failureError() ?? this.#history?.clientRefusal(false);
    let largestBytes = 0;
    for (const { call, payload, durability, routing, claim, timeoutMs } of writes) {
      const bytes = payload.length;
      const refused = failure ?? (timeoutMs === 0 ? this.#expiredError() : this.#admit(bytes));
      if (refused !== undefined) {
        this.#respond(call, { refused });
        continue;
      }
      const onResult = (result: WriteResult) => {
        this.#respond(call, result);
        this.#release(bytes, sinceMs);
      };
      largestBytes = Math.max(largestBytes, bytes);
      const deadlineMs = timeoutMs === undefined ? undefined : sinceMs + timeoutMs;
      accepted.push({ call, payload, durability, routing, claim, deadlineMs, onResult });
    }
    this.#largeEntries.onPropose(largestBytes);
    this.#flushResults();
    if (accepted.length > 0) this.#deps.mode.propose(accepted);
  }

  #expiredError(): ReplicationError {
    return expiredUnsent(this.#leaderOf(this.#driver.view()) === null ? "NO_LEADER" : "OVERLOADED");
  }

  /** DR-16: returns the calls that wait only for the apply of these committed entries, if any. */
  callsAcknowledgedBy(entries: readonly Entry[]): WaitingCalls | undefined {
    const last = this.#pendingCount === 0 ? undefined : entries.at(-1);
    const ready = last && this.#deps.mode.acknowledgedOnApply(last.index);
    if (ready === undefined) return undefined;
    const { batches, durability } = ready;
    return { ids: this.#tickets.callsWaitingFor(entries, batches), durability };
  }

  /**
   * Responds through the listener once this node has applied the position that the read must see.
   */
  read(call: number, request: ReadRequest): void {
    const isLocal = request.level === "ONE" || request.level === "LOCAL_ONE";
    const failure = this.#readError(isLocal);
    if (failure !== undefined) this.#deps.listener.onRead(call, failure);
    else this.#reads.begin(call, request);
  }

  #readError(isLocal: boolean): ReplicationError | undefined {
    const failure = this.#failureError() ?? this.#lostError();
    return failure ?? this.#history?.clientRefusal(isLocal);
  }

  #isReadable(durationMs: number): boolean {
    return this.#deps.mode.isReadable(durationMs) && !this.#readError(false);
  }

  /** Runs a request of the client, and responds through the listener. */
  administer(call: number, command: AdminCommand, timeout: AdminTimeout): void {
    const { mode, listener } = this.#deps;
    const respond = (result: AdminResult) => listener.onAdminResult(call, result);
    const failure = this.#failureError();
    if (failure !== undefined) respond(failure);
    else void mode.administer(command, timeout).then(respond);
  }

  #handlers(): ModeHost<State, I>["handlers"] {
    const { mode } = this.#deps;
    return {
      compact: () => this.#compact(),
      "reclaim space": () => this.#space.reclaim(),
      "load installed": () => this.#compactor.closeLoad().then(() => null),
      "state modified": () => this.#archive?.stateModified() ?? null,
      "activate backup": async () => {
        await new Promise<void>((done) => (this.#archive ? this.#archive.activate(done) : done()));
        return refusalOf(this.#archive) ?? null;
      },
      "expire writes": ({ calls }) => {
        const late = new Set<number>(Array.isArray(calls) ? calls : []);
        this.#queue.expire(late);
        mode.expire(late);
        this.#flushResults();
        return null;
      },
      "history identity": () =>
        this.#history?.encodedUpTo(this.#driver.applier.applied.index) ?? null,
      coordinate: ({ request = null, timeoutMs }) =>
        mode.coordinate(request, Number(timeoutMs)) ?? this.#handleAtGate(request),
    };
  }

  async #handleAtGate(request: JsonValue, from?: NodeId): Promise<JsonValue | ReplicationError> {
    if (this.#gate === undefined) return new ReplicationError("CONFLICT", "this node has no locks");
    return this.#gate.handle(request, from !== undefined, from).catch(toReplicationError);
  }

  async #compact(): Promise<AdminResult> {
    try {
      const { index, term } = await this.#compactor.now();
      return { index, term, first_index: this.#deps.log.firstIndex };
    } catch (error) {
      return new ReplicationError("STORAGE_FAILED", `log compaction failed: ${messageOf(error)}`);
    }
  }

  #failureError(): ReplicationError | undefined {
    const { failure } = this.#driver;
    if (failure === undefined)
      return this.#finalHealth && new ReplicationError("SHUTTING_DOWN", "the node is stopping");
    return new ReplicationError("STORAGE_FAILED", `this node has failed: ${failure.message}`);
  }

  #lostError(): ReplicationError | undefined {
    const { lost } = this.#deps.stateMachine;
    if (lost === undefined) return undefined;
    return new ReplicationError(
      "LAGGING",
      `this node cannot use its data, and it is waiting for a snapshot from another node: ${lost}`,
      { retryAfterMs: 1_000, hint: "read from another node" },
    );
  }

  #admit(bytes: number): ReplicationError | undefined {
    const { pendingProposalsMax, pendingBytesMax, commandBytesMax, applyRetryMs } =
      this.#deps.limits;
    if (bytes > commandBytesMax) {
      return new ReplicationError(
        "TOO_LARGE",
        `the command has ${bytes} bytes; the limit is ${commandBytesMax}`,
      );
    }
    if (this.#pendingCount >= pendingProposalsMax || this.#pendingBytes + bytes > pendingBytesMax) {
      return new ReplicationError(
        "OVERLOADED",
        `${this.#pendingCount} writes are already waiting`,
        {
          retryAfterMs: applyRetryMs,
        },
      );
    }
    this.#pendingCount += 1;
    this.#pendingBytes += bytes;
    return undefined;
  }

  #release(bytes: number, sinceMs: number): void {
    this.#pendingCount -= 1;
    this.#pendingBytes -= bytes;
    this.#resultStartsMs.push(sinceMs);
    if (this.#pendingCount === 0) this.#drained?.resolve();
  }

  /**
   * Proposes writes to the replication protocol. All writes pass through here: client, forwarded
   * and internal ones.
   */
  #append(offered: readonly Write[]): void {
    const refused =
      this.#history?.leaderRefusal() ??
      (this.#archive && refusalOf(this.#archive)) ??
      this.#applyRefusal(offered);
    if (refused !== undefined) {
      for (const write of offered) write.onResult({ refused });
      return;
    }
    const writes = offered.some(isFenced) ? admitByTerm(offered, this.#driver.view()) : offered;
    if (this.#gate === undefined) this.#appendAdmitted(writes);
    else this.#gate.admit(writes, (admitted) => this.#appendAdmitted(admitted));
  }

  /** Keeps commands out of the log while their callers could only get an unknown outcome. */
  #applyRefusal(writes: readonly Write[]): ReplicationError | undefined {
    const reason = this.#deps.aborting?.writeRefusal;
    if (reason === undefined || writes.some(({ kind }) => kind !== undefined)) return undefined;
    return new ReplicationError("NO_LEADER", reason);
  }

  #appendAdmitted(writes: readonly Write[]): void {
    const admitted = this.#disk.admit(writes, this.#pendingBytes);
    const proposals = admitted.map(({ call, kind, payload, durability, onResult }) => {
      return { ticket: this.#tickets.issue(onResult, call), kind, payload, durability };
    });
    if (proposals.length > 0) this.#driver.input({ kind: "propose", proposals });
  }

  #onAppend(entries: readonly Entry[]): void {
    this.#largeEntries.onAppend(entries);
    if (!this.#lastView.isLeader) this.#disk.onReplicated(entries);
  }

  #onResults(results: readonly TicketResult[]): void {
    for (const result of results) this.#tickets.settle(this.#explained(result));
    this.#flushResults();
  }

  #explained(result: TicketResult): TicketResult {
    if (!("refused" in result)) return result;
    return { ticket: result.ticket, refused: this.#deps.mode.explain(result.refused) };
  }

  /**
   * Buffers a response for the client, and schedules a microtask to flush the buffer. Results from
   * the local replication protocol are flushed explicitly, but others, such as the leader's
   * response to a forwarded write, rely on that microtask.
   */
  #respond(call: number, result: WriteResult): void {
    if (this.#results.length === 0) void Promise.resolve().then(() => this.#flushResults());
    this.#results.push({ call, result });
  }

  #flushResults(): void {
    const results = this.#results;
    if (results.length === 0) return;
    this.#results = [];
    this.#latency.writes(this.#resultStartsMs.splice(0));
    this.#history?.publishIfChanged();
    this.#deps.listener.onResults(results);
  }

  /**
   * DR-13: true if committed entries must be applied at once instead of being batched: on a leader,
   * during startup, or while a request waits for them.
   */
  #isAwaited(): boolean {
    const { state, leaderId, isLeader } = this.#driver.view();
    const leads = isLeader || leaderId === this.#deps.identity.nodeId;
    if (leads || state === "starting") return true;
    return this.#pendingCount > 0 || this.#reads.hasPending || this.#urgentCount > 0;
  }

  async #withImmediateApply<T>(work: () => Promise<T>): Promise<T> {
    this.#urgentCount += 1;
    void this.#driver.applier.catchUp();
    try {
      return await work();
    } finally {
      this.#urgentCount -= 1;
    }
  }

  #onNote(event: string, reason: string): void {
    const { level, text } = this.#deps.mode.events[event] ?? info(event);
    this.#deps.logger.log(level, event, text, { reason, term: this.#driver.view().term });
    this.#deps.mode.onEvent(event, reason);
  }

  #onStep(): void {
    const before = this.#lastView;
    const view = this.#driver.view();
    this.#lastView = view;
    this.#largeEntries.onApplied(this.#driver.applier.applied.index);
    this.#history?.publishIfChanged();
    if (this.#isAwaited()) void this.#driver.applier.catchUp();
    if (before.state === "starting" && view.state !== "starting") this.#ready.resolve();
    this.#gate?.stepped();
    if (view.isLeader !== before.isLeader) this.#archive?.leadershipChanged(view);
    this.#deps.mode.stepped();
    if (this.#queue.size > 0) this.#queue.advance();
    this.#reads.release();
    const { listener, clock } = this.#deps;
    const leaderId = this.#leaderOf(view);
    const { term } = view;
    const hasChanged = view.isLeader !== before.isLeader || term !== before.term;
    if (hasChanged || leaderId !== this.#leaderOf(before)) {
      listener.onEvent({ kind: "leader", leaderId, term, at: clock.wallMs() });
      if (this.#lastOutage !== undefined && leaderId !== null) this.#reportOutage();
    }
    if (view.role !== before.role) {
      listener.onEvent({ kind: "role", role: view.role, term, at: clock.wallMs() });
    }
    if (view.state === before.state && view.reason === before.reason) return;
    const outage = view.state === "ready" ? this.#lastOutage : undefined;
    const state = outage === undefined ? view.state : "unavailable";
    const reason = view.reason ?? outage ?? null;
    listener.onEvent({ kind: "state", state, reason, at: clock.wallMs() });
    if (view.state === "read_only" || before.state === "read_only") this.#scheduleRetry();
  }

  #leaderOf(view: CoreView): NodeId | null {
    return view.isLeader ? this.#deps.identity.nodeId : (view.leaderId ?? null);
  }

  #onFailure(error: Error): void {
    this.readLease.check();
    this.#deps.mode.onEvent("node_failed", error.message);
    this.#ready.reject(error);
    this.#deps.mode.failed(error);
    this.#drained?.resolve();
    this.#deps.logger.log(
      "error",
      "node_failed",
      `The node has stopped: ${error.message}. Nothing more is acknowledged; ${nextStep(error)}`,
      error instanceof ReplicationError
        ? { index: error.details.index, stack: error.details.stack }
        : undefined,
    );
    const at = this.#deps.clock.wallMs();
    this.#deps.listener.onEvent({ kind: "state", state: "failed", reason: error.message, at });
    this.#deps.listener.onFailure(error);
  }

  /** DR-21: logs once, at startup or as soon as the node has found its cluster. */
  #logFaultTolerance(): void {
    const { identity, mode, logger } = this.#deps;
    const tolerance = this.#hasLoggedTolerance ? undefined : mode.health().faultTolerance;
    if (tolerance === undefined) return;
    this.#hasLoggedTolerance = true;
    const text =
      identity.mode === "standalone"
        ? "Running as a single node, without a replica to fail over to"
        : `This deployment survives ${tolerance.survives}`;
    if (tolerance.remedy === undefined) logger.log("info", "fault_tolerance", text);
    else logger.log("warn", "fault_tolerance_limited", `${text}; ${tolerance.remedy}`);
  }

  #scheduleRetry(): void {
    this.#retry?.();
    this.#retry = undefined;
    if (this.#lastView.state !== "read_only" || this.#closing !== undefined) return;
    this.#retry = this.#deps.timers.after(this.#deps.limits.applyRetryMs, () => {
      this.#driver.input({ kind: "apply_retry" });
      this.#scheduleRetry();
    });
  }

  #scheduleHousekeeping(): void {
    const { timers, limits } = this.#deps;
    this.#housekeeping = timers.after(limits.housekeepingIntervalMs, () => {
      this.#logFaultTolerance();
      const removal = this.#driver.failure ? undefined : this.#logPresence.check();
      if (removal !== undefined) this.#driver.fail(removal);
      this.#disk.check();
      this.#reads.expire();
      this.#gate?.tick();
      this.#deps.historyGate?.tick();
      if (this.#syncs.check(this.#driver.syncBeganMs)) this.#deps.mode.syncOverdue();
      this.#watchStateMachine();
      if (this.#driver.failure === undefined) void this.#space.tick();
      if (this.#closing === undefined) this.#scheduleHousekeeping();
    });
  }

  /** The first problem that keeps a running node from serving, whether or not it has a leader. */
  #outage(): HealthProblem | undefined {
    const { watchdog, stateMachine, mode, aborting } = this.#deps;
    const { state } = this.#driver.view();
    if (this.#driver.failure !== undefined || state === "stopping") return undefined;
    const causes = [
      ["statement_abandoned", this.#gate?.isStallAbandoned ? this.#gate.stall : undefined],
      ["backup_not_owned", this.#archive?.writeRefusal()],
      ["sync_overdue", this.#syncs.overdue],
      ["command_undecided", aborting?.undecided],
      ["apply_stalled", this.#gate?.stall ?? watchdog?.stall],
      ["state_lost", stateMachine.lost],
      ["repair_blocked", mode.defect()],
    ] as const;
    const isolation = this.#history?.isolation();
    if (isolation !== undefined) return isolation;
    const [code, cause] = causes.find(([, one]) => one !== undefined) ?? [];
    if (code === undefined || cause === undefined) return undefined;
    const overruled = code === "state_lost" ? aborting?.overruling.diagnosis : undefined;
    return problem(code, overruled?.cause ?? cause, { remedy: overruled?.remedy });
  }

  /** An election emits only `leader` events. A `state` event follows if no leader emerges. */
  #leaderOutage(): string | undefined {
    const isDue = this.#lastOutage !== undefined || this.#problemLog.hasLasted("no_leader");
    return isDue && this.#leaderOf(this.#driver.view()) === null ? "no leader is known" : undefined;
  }

  /** Emits a state event when the node becomes unavailable or recovers. */
  #reportOutage(): void {
    const { clock, listener } = this.#deps;
    const found = this.#outage();
    const view = this.#lastView;
    const refusal = view.state === "read_only" ? view.reason : null;
    this.#unready = found?.cause ?? this.#scrubber.corruption ?? refusal ?? undefined;
    const outage = found?.message ?? this.#leaderOutage();
    if (outage === this.#lastOutage) return;
    this.#lastOutage = outage;
    const { state, reason } = this.health();
    listener.onEvent({ kind: "state", state, reason, at: clock.wallMs() });
  }

  /** DR-15: reports an outage, and transfers leadership while the state machine is stalled. */
  #watchStateMachine(): void {
    const { watchdog, mode, clock, identity } = this.#deps;
    if (this.#driver.failure !== undefined) return;
    this.#problemLog.tick();
    this.#reportOutage();
    const stall = this.#gate?.stall ?? watchdog?.stall;
    if (stall === undefined || clock.monotonicMs() < this.#nextStepDownMs) return;
    if (this.#gate?.toleratesStall) return;
    const view = this.#driver.view();
    // Detect leadership by node id, because `isLeader` stays false on a new leader until it has
    // applied its first entry.
    if (this.#leaderOf(view) !== identity.nodeId && view.role !== "primary") return;
    this.#nextStepDownMs = clock.monotonicMs() + STEP_DOWN_INTERVAL_MS;
    mode.stepDown();
  }

  health(): Health {
    if (this.#finalHealth !== undefined) return this.#finalHealth;
    const { identity, log, mode } = this.#deps;
    const view = this.#driver.view();
    const { failure } = this.#driver;
    const leaderId = this.#leaderOf(view);
    const { problems, ...ofMode } = mode.health();
    const divergence = failure ? undefined : mode.divergence();
    const report = {
      mode: identity.mode,
      nodeId: identity.nodeId,
      clusterId: identity.clusterId,
      role: view.role,
      isLeader: view.isLeader && failure === undefined,
      leaderId,
      state: view.state,
      term: view.term,
      lastIndex: log.last.index,
      durableIndex: log.durableIndex,
      commitIndex: view.commitIndex,
      appliedIndex: view.appliedIndex,
      firstIndex: log.firstIndex,
      logBytes: log.sizeBytes,
      pendingProposals: this.#pendingCount,
      lagEntries: lagOf(view),
      region: null,
      ...ofMode,
      setAside: this.#deps.setAside?.health(),
      ...(failure === undefined && this.#history?.health(ofMode.peers)),
      ...this.#gate?.health?.(),
      ...(this.#archive && { backup: this.#archive.health() }),
      ...(divergence && { divergence }),
    };
    const isOverruled = this.#deps.aborting?.overruling.isActive === true;
    const found = [
      ...problemIf("node_failed", failure?.message),
      ...[this.#outage(), this.#history?.conflict()].filter((one) => one !== undefined),
      ...problemIf("data_corrupt", !isOverruled && this.#scrubber.corruption),
      ...problems,
      ...reportProblems(report),
    ];
    return { ...report, ...verdictOf(view.state, found) };
  }

  /**
   * Refuses new writes, drains in-flight ones for at most `drainTimeoutMs`, then flushes and closes
   * the state machine and the log. Writes still pending at that point have an unknown outcome.
   */
  stop(): Promise<void> {
    this.#closing ??= this.#stop();
    return this.#closing;
  }

  /**
   * Flushes the state machine at shutdown. A full disk is tolerated, because the next start replays
   * the log.
   */
  async #flushOnStop(): Promise<void> {
    try {
      await this.#deps.stateMachine.flush();
    } catch (error) {
      if (!(error instanceof StateMachineError && error.code === "STORAGE_FULL")) throw error;
      const text = "The disk is full: the next start applies the last writes from the log";
      this.#deps.logger.log("warn", "stopped_behind", text, { reason: error.message });
    }
  }

  async #stop(): Promise<void> {
    const { clock, timers, limits, stateMachine, log, mode } = this.#deps;
    const drainUntilMs = clock.monotonicMs() + limits.drainTimeoutMs;
    const archiveUntilMs = drainUntilMs + ARCHIVE_EXTRA_MS;
    if (this.#gate?.drain) await this.#gate.drain(this.#driver.failure ? 0 : limits.drainTimeoutMs);
    this.#driver.input({ kind: "stop" });
    this.#housekeeping?.();
    this.#scrubber.close();
    this.#retry?.();
    if (this.#pendingCount > 0 && this.#driver.failure === undefined) {
      this.#drained = Promise.withResolvers<void>();
      const leftMs = Math.max(0, drainUntilMs - clock.monotonicMs());
      const cancel = timers.after(leftMs, () => this.#drained?.resolve());
      await this.#drained.promise;
      cancel();
    }
    await closeAllInOrder([
      () => mode.leaving(),
      () => this.#deps.aborting?.leave(),
      () => mode.close(),
      () => this.#archive?.stop(Math.max(ARCHIVE_EXTRA_MS, archiveUntilMs - clock.monotonicMs())),
      async () => this.#driver.end(),
      () => this.#compactor.end(),
      () => this.#deps.history?.sync(),
      async () => {
        if (this.#driver.failure === undefined) await this.#flushOnStop();
      },
      async () => {
        this.#finalHealth = this.health();
      },
      () => this.#leaseMirror?.close(),
      () => stateMachine.close(),
      () => log.close(),
    ]);
  }
}

function nextStep(error: Error): string {
  if (error instanceof ReplicationError && error.details.hint) return error.details.hint;
  const isDamage = error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
  return isDamage ? "next: nornicctl damage repair" : "restart it to recover from the log";
}
