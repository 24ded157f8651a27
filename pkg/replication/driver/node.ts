import {
  closeAllInOrder,
  type Deferred,
  deferred,
  type JsonValue,
  type NodeId,
  type Position,
} from "../../base/index.js";
import type { Cancel, Clock, FileSystem, Logger, Metrics, Timers } from "../../runtime/index.js";
import { ReplicationError } from "../errors.js";
import type { ReplicationLimits } from "../limits.js";
import { type LogStore, type StateMachine, StateMachineError } from "../ports/index.js";
import type { Health, Mode as ModeName, ReplicatorEvent } from "../replicator.js";
import type { FormatLevelCache } from "../upgrade/level-in-force.js";
import type { ApplyWatchdog } from "./apply-watchdog.js";
import { checkFit } from "./check-fit.js";
import { Compaction } from "./compaction.js";
import { Driver, type TicketAnswer } from "./driver.js";
import { type CoreView, lagOf } from "./effects.js";
import type { Mode, Order } from "./mode.js";
import { NodeReads } from "./node-reads.js";
import { FULL, NEARLY_FULL } from "./obstacles.js";
import { Pace } from "./pace.js";
import { Scrubbing } from "./scrubbing.js";
import { type Answer, TicketBook, type Write } from "./tickets.js";
import type { ReadRequest } from "./waiting-reads.js";

export interface NodeIdentity {
  readonly mode: ModeName;
  readonly nodeId: NodeId;
  readonly clusterId: string;
}

type Kind = { readonly kind: string };

export interface NodeParts<State, I extends Kind, E extends Kind> {
  readonly identity: NodeIdentity;
  readonly mode: Mode<State, I, E>;
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  /** The state machine's format level, if it has one. */
  readonly level?: FormatLevelCache | undefined;
  /** If undefined, applies have no timeout. */
  readonly watchdog?: Pick<ApplyWatchdog, "stall"> | undefined;
  readonly fileSystem: FileSystem;
  /** The free space of its volume is monitored. */
  readonly logDirectory: string;
  /** The state machine's directory. If given, its volume is monitored too. */
  readonly dataDirectory?: string | undefined;
  /** Identifies commands that only delete, which are accepted on a nearly full disk. */
  readonly onlyDeletes?: ((payload: Uint8Array) => boolean) | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly limits: ReplicationLimits;
  readonly listener: NodeListener;
}

/** A write from this node's client. `call` is the client's request number. */
export interface ClientWrite extends Pick<Write, "payload" | "durability"> {
  readonly call: number;
}

export interface ClientAnswer {
  readonly call: number;
  readonly answer: Answer;
}

export interface NodeListener {
  onAnswers(answers: readonly ClientAnswer[]): void;
  onRead(call: number, outcome: Position | ReplicationError): void;
  onOrder(call: number, outcome: JsonValue | ReplicationError): void;
  onEvent(event: ReplicatorEvent): void;
  onFailure(error: Error): void;
}

/** Assumed write amplification: the log, the state machine's journal and its data file. */
const DISK_BYTES_PER_BYTE = 3;
/** With less free space, even a delete could be logged and then fail to apply. */
const DELETE_BYTES_MIN = 1024 * 1024;
/**
 * Free space is rechecked after this many written bytes, since other processes use the disk too.
 */
const LOOK_EVERY_BYTES = 1024 * 1024;
/** An entry that stalls every replica must not cause an election each second. */
const ABDICATION_INTERVAL_MS = 5_000;

/**
 * One replication node on one thread: recovery, the driver, admission control, log compaction and
 * disk monitoring. It owns the log and the state machine it is given.
 */
export class ReplicationNode<State, I extends Kind, E extends Kind> {
  readonly #parts: NodeParts<State, I, E>;
  readonly #driver: Driver<State, I, E>;
  readonly #ready: Deferred = deferred();
  readonly #reads: NodeReads;
  readonly #compaction: Compaction;
  readonly #scrubbing: Scrubbing;
  #pendingCount = 0;
  #pendingBytes = 0;
  /** Number of requests from other nodes that wait for the local state. */
  #urgentCount = 0;
  readonly #tickets = new TicketBook();
  /** Responses buffered for the client, which receives them in one message. */
  #answers: ClientAnswer[] = [];
  readonly #pace: Pace;
  #drained: Deferred | undefined;
  #lastView: CoreView;
  #housekeeping: Cancel | undefined;
  #retry: Cancel | undefined;
  /** Free space at the last check. Starts at 0, so that the first write triggers a check. */
  #freeBytes = 0;
  /** The state machine's reusable space, refreshed only while disk space is low. */
  #reusableBytes = 0;
  /** Payload written since the last free space check. */
  #bytesSinceLook = 0;
  /**
   * Space above the reserve needed by the largest refused write. The disk counts as low until then.
   */
  #bytesWanted = 0;
  /** The outage last announced to listeners. */
  #lastOutage: string | undefined;
  #nextAbdicationMs = Number.NEGATIVE_INFINITY;
  #closing: Promise<void> | undefined;

  private constructor(parts: NodeParts<State, I, E>, applied: Position) {
    this.#parts = parts;
    const { mode } = parts;
    this.#pace = new Pace(parts.clock);
    this.#reads = new NodeReads({
      clock: parts.clock,
      pendingReadsMax: parts.limits.pendingReadsMax,
      view: () => this.#driver.view(),
      applied: () => this.#driver.applier.applied,
      catchUp: () => this.#driver.applier.catchUp(),
      ask: ({ level, key }, settle) => mode.read(level, key, settle),
      answer: (call, outcome) => parts.listener.onRead(call, outcome),
    });
    const listener = {
      onAnswers: (answers: readonly TicketAnswer[]) => this.#onAnswers(answers),
      onNote: (event: string, reason: string) => this.#onNote(event, reason),
      onStep: () => this.#onStep(),
      onSync: (ms: number) => this.#pace.sync(ms),
      onFailure: (error: Error) => this.#onFailure(error),
    };
    const carryOut = (effect: E) => mode.carryOut(effect);
    const atMarker = mode.atMarker?.bind(mode);
    const isAwaited = () => this.#isAwaited();
    const driverParts = { ...parts, listener, carryOut, atMarker, isAwaited };
    this.#driver = new Driver(mode.core, driverParts, applied);
    this.#lastView = this.#driver.view();
    this.#compaction = new Compaction({
      ...parts,
      beforeCut: (upTo) => mode.beforeCut(upTo),
      cut: (base) => mode.cut(base),
      noticeFallback: () => this.#driver.applier.noticeFallback(),
    });
    this.#scrubbing = new Scrubbing({
      ...parts,
      intervalMs: parts.limits.scrubIntervalMs,
      onDamage: (found) => mode.damaged?.(found),
    });
    mode.bind({
      tickets: this.#tickets,
      input: (input) => this.#driver.input(input),
      append: (writes) => this.#append(writes),
      state: () => this.#driver.state,
      view: () => this.#driver.view(),
      applied: () => this.#driver.applier.applied,
      health: () => this.health(),
      pace: () => this.#pace.minutes(),
      restored: (position) => this.#driver.applier.restored(position),
      applyingAtOnce: (work) => this.#applyingAtOnce(work),
      exclusively: (body) => this.#driver.exclusively(body),
      tell: (event) => parts.listener.onEvent(event),
      fail: (error) => this.#driver.fail(error),
    });
  }

  /**
   * Recovers the node: syncs the log and replays its committed entries. Resolves when the node is
   * serving.
   * @throws ReplicationError `STORAGE_FAILED` if the log and the state machine do not match
   */
  static async start<State, I extends Kind, E extends Kind>(
    parts: NodeParts<State, I, E>,
  ): Promise<ReplicationNode<State, I, E>> {
    const { log, mode, logger, stateMachine } = parts;
    const applied = await stateMachine.getWALPosition();
    checkFit(log, applied);
    const node = new ReplicationNode(parts, applied);
    const behind = log.last.index - applied.index;
    if (behind > 0) {
      logger.log("info", "replay_started", "Replaying the log into the state machine", {
        entries: behind,
      });
    }
    node.#driver.input(mode.recovered(applied));
    await node.#ready.promise;
    await mode.started();
    node.#scheduleHousekeeping();
    node.#scrubbing.start();
    return node;
  }

  /** Submits writes. Each gets exactly one response through the listener. */
  propose(writes: readonly ClientWrite[]): void {
    const accepted: Write[] = [];
    const sinceMs = this.#parts.clock.monotonicMs();
    for (const { call, payload, durability } of writes) {
      const bytes = payload.byteLength;
      const refused = this.#admit(bytes);
      if (refused !== undefined) {
        this.#answer(call, { refused });
        continue;
      }
      const onAnswer = (answer: Answer) => {
        this.#answer(call, answer);
        this.#release(bytes, sinceMs);
      };
      accepted.push({ payload, durability, onAnswer });
    }
    this.#sendAnswers();
    if (accepted.length > 0) this.#parts.mode.propose(accepted);
  }

  /**
   * Responds through the listener once this node has applied the position that the read must see.
   */
  read(call: number, request: ReadRequest): void {
    const failure = this.#failureError() ?? this.#lostError();
    if (failure !== undefined) this.#parts.listener.onRead(call, failure);
    else this.#reads.begin(call, request);
  }

  /** Runs an admin command and responds through the listener. */
  order(call: number, order: Order): void {
    const failure = this.#failureError();
    if (failure !== undefined) this.#parts.listener.onOrder(call, failure);
    else if (order.action === "compact") void this.#compact(call);
    else this.#parts.mode.order(order, (outcome) => this.#parts.listener.onOrder(call, outcome));
  }

  async #compact(call: number): Promise<void> {
    const { listener, log } = this.#parts;
    try {
      const { index, term } = await this.#compaction.now();
      listener.onOrder(call, { index, term, first_index: log.firstIndex });
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      const message = `log compaction failed: ${reason}`;
      listener.onOrder(call, new ReplicationError("STORAGE_FAILED", message));
    }
  }

  #failureError(): ReplicationError | undefined {
    const { failure } = this.#driver;
    if (failure === undefined) return undefined;
    return new ReplicationError("STORAGE_FAILED", `this node has failed: ${failure.message}`);
  }

  #lostError(): ReplicationError | undefined {
    const { lost } = this.#parts.stateMachine;
    if (lost === undefined) return undefined;
    return new ReplicationError(
      "LAGGING",
      `this node's data is damaged, and it is waiting for a snapshot from another node: ${lost}`,
      { retryAfterMs: 1_000, hint: "read from another node" },
    );
  }

  #admit(bytes: number): ReplicationError | undefined {
    const { pendingProposalsMax, pendingBytesMax, commandBytesMax, applyRetryMs } =
      this.#parts.limits;
    const failure = this.#failureError();
    if (failure !== undefined) return failure;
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
    this.#pace.write(this.#parts.clock.monotonicMs() - sinceMs);
    if (this.#pendingCount === 0) this.#drained?.resolve();
  }

  /** The single entry point into the core for client, forwarded and internal writes. */
  #append(writes: readonly Write[]): void {
    const proposals = this.#withRoom(writes).map(({ kind, payload, durability, onAnswer }) => {
      return { ticket: this.#tickets.issue(onAnswer), kind, payload, durability };
    });
    if (proposals.length > 0) this.#driver.input({ kind: "propose", proposals });
  }

  #onAnswers(answers: readonly TicketAnswer[]): void {
    for (const answer of answers) this.#tickets.settle(this.#explained(answer));
    this.#sendAnswers();
  }

  #explained(answer: TicketAnswer): TicketAnswer {
    const refused = "refused" in answer ? this.#parts.mode.explain?.(answer.refused) : undefined;
    return refused === undefined ? answer : { ticket: answer.ticket, refused };
  }

  /** Buffers a response. A microtask flushes those from outside the core, such as a leader's. */
  #answer(call: number, answer: Answer): void {
    if (this.#answers.length === 0) void Promise.resolve().then(() => this.#sendAnswers());
    this.#answers.push({ call, answer });
  }

  #sendAnswers(): void {
    const answers = this.#answers;
    if (answers.length === 0) return;
    this.#answers = [];
    this.#parts.listener.onAnswers(answers);
  }

  /**
   * DR-13: true if entries must be applied without delay: on a leader, or while a request waits.
   */
  #isAwaited(): boolean {
    const { state, leaderId, isLeader } = this.#driver.view();
    const leads = isLeader || leaderId === this.#parts.identity.nodeId;
    if (leads || state === "starting") return true;
    return this.#pendingCount > 0 || this.#reads.areOpen || this.#urgentCount > 0;
  }

  async #applyingAtOnce<T>(work: () => Promise<T>): Promise<T> {
    this.#urgentCount += 1;
    void this.#driver.applier.catchUp();
    try {
      return await work();
    } finally {
      this.#urgentCount -= 1;
    }
  }

  #onNote(event: string, reason: string): void {
    const { level, text } = this.#parts.mode.describe(event);
    this.#parts.logger.log(level, event, text, { reason, term: this.#driver.view().term });
    this.#parts.mode.noted?.(event, reason);
  }

  #onStep(): void {
    const before = this.#lastView;
    const view = this.#driver.view();
    this.#lastView = view;
    if (this.#isAwaited()) void this.#driver.applier.catchUp();
    if (before.state === "starting" && view.state !== "starting") this.#ready.resolve();
    this.#parts.mode.stepped?.();
    this.#reads.release();
    const { listener, clock } = this.#parts;
    const leaderId = this.#leaderOf(view);
    const { term } = view;
    const isNews = view.isLeader !== before.isLeader || term !== before.term;
    if (isNews || leaderId !== this.#leaderOf(before)) {
      listener.onEvent({ kind: "leader", leaderId, term, at: clock.wallMs() });
    }
    if (view.role !== before.role) {
      listener.onEvent({ kind: "role", role: view.role, term, at: clock.wallMs() });
    }
    if (view.state === before.state && view.reason === before.reason) return;
    listener.onEvent({ kind: "state", state: view.state, reason: view.reason, at: clock.wallMs() });
    if (view.state === "read_only" || before.state === "read_only") this.#scheduleRetry();
  }

  #leaderOf(view: CoreView): NodeId | null {
    return view.isLeader ? this.#parts.identity.nodeId : (view.leaderId ?? null);
  }

  #onFailure(error: Error): void {
    this.#parts.mode.noted?.("node_failed", error.message);
    this.#ready.reject(error);
    this.#drained?.resolve();
    this.#parts.logger.log(
      "error",
      "node_failed",
      `The node has stopped: ${error.message}. Nothing more is acknowledged; ${nextStep(error)}`,
      error instanceof ReplicationError
        ? { index: error.details.index, stack: error.details.stack }
        : undefined,
    );
    const at = this.#parts.clock.wallMs();
    this.#parts.listener.onEvent({ kind: "state", state: "failed", reason: error.message, at });
    this.#parts.listener.onFailure(error);
  }

  #scheduleRetry(): void {
    this.#retry?.();
    this.#retry = undefined;
    if (this.#lastView.state !== "read_only" || this.#closing !== undefined) return;
    this.#retry = this.#parts.timers.after(this.#parts.limits.applyRetryMs, () => {
      this.#driver.input({ kind: "apply_retry" });
      this.#scheduleRetry();
    });
  }

  #scheduleHousekeeping(): void {
    const { timers, limits } = this.#parts;
    this.#housekeeping = timers.after(limits.housekeepingIntervalMs, () => {
      this.#watchDisk();
      this.#reads.expire();
      this.#watchStateMachine();
      if (this.#driver.failure === undefined) void this.#tendRoom();
      if (this.#closing === undefined) this.#scheduleHousekeeping();
    });
  }

  /** Why the state machine of a running node cannot serve. */
  #outage(): string | undefined {
    const { watchdog, stateMachine, mode } = this.#parts;
    const { state } = this.#driver.view();
    if (this.#driver.failure !== undefined || state === "stopping") return undefined;
    return watchdog?.stall ?? stateMachine.lost ?? mode.defect?.();
  }

  /** DR-15: announces state machine outages, and transfers leadership during a stall. */
  #watchStateMachine(): void {
    const { watchdog, mode, clock, listener, identity } = this.#parts;
    if (this.#driver.failure !== undefined) return;
    const outage = this.#outage();
    if (outage !== this.#lastOutage) {
      this.#lastOutage = outage;
      const { state, reason } = this.health();
      listener.onEvent({ kind: "state", state, reason, at: clock.wallMs() });
    }
    if (watchdog?.stall === undefined || clock.monotonicMs() < this.#nextAbdicationMs) return;
    const view = this.#driver.view();
    // `isLeader` stays false on a new leader until it has applied its first entry.
    if (this.#leaderOf(view) !== identity.nodeId && view.role !== "primary") return;
    this.#nextAbdicationMs = clock.monotonicMs() + ABDICATION_INTERVAL_MS;
    mode.abdicate?.();
  }

  /**
   * Compacts the log. A leader with a full disk keeps its trailing entries, which followers may
   * need.
   */
  async #tendRoom(): Promise<void> {
    const { identity, stateMachine } = this.#parts;
    if (this.#lastView.state !== "read_only") {
      await this.#compaction.tend();
      return;
    }
    if (identity.mode === "standalone" || !this.#lastView.isLeader) {
      await this.#compaction.makeRoom();
    }
    try {
      this.#reusableBytes = (await stateMachine.reusableBytes?.()) ?? 0;
    } catch {
      // The driver will hit the same error and fail the node.
    }
  }

  /**
   * DR-12: refuses writes that would use the disk reserve, which shutdown, startup and deletes
   * need.
   */
  #withRoom(writes: readonly Write[]): readonly Write[] {
    const { limits, onlyDeletes } = this.#parts;
    const bytes = writes.reduce((sum, { payload }) => sum + payload.byteLength, 0);
    this.#bytesSinceLook += bytes;
    if (limits.freeBytesMin === 0) return writes;
    const taken = Math.max(this.#bytesSinceLook, this.#pendingBytes);
    const isFresh = this.#bytesSinceLook < LOOK_EVERY_BYTES;
    if (isFresh && DISK_BYTES_PER_BYTE * taken <= this.#spareBytes()) return writes;
    this.#watchDisk();
    const before = DISK_BYTES_PER_BYTE * Math.max(0, this.#pendingBytes - bytes);
    let spare = this.#spareBytes() - before;
    const hasRoomToDelete = this.#freeBytes >= DELETE_BYTES_MIN;
    const reason = hasRoomToDelete ? NEARLY_FULL : FULL;
    const refused: Write[] = [];
    const fitting = writes.filter((write) => {
      const { payload } = write;
      const wanted = DISK_BYTES_PER_BYTE * payload.byteLength;
      if (wanted <= spare || (hasRoomToDelete && onlyDeletes?.(payload) === true)) {
        spare -= wanted;
        this.#bytesSinceLook += payload.byteLength;
        return true;
      }
      this.#bytesWanted = Math.max(this.#bytesWanted, wanted);
      refused.push(write);
      return false;
    });
    if (refused.length > 0) {
      this.#driver.input({ kind: "disk", low: true });
      const error = new ReplicationError("OVERLOADED", reason, {
        retryAfterMs: limits.applyRetryMs,
      });
      for (const { onAnswer } of refused) onAnswer({ refused: error });
    }
    return fitting;
  }

  /**
   * Space available to writes. Reusable space in the state's files offsets up to half the reserve.
   */
  #spareBytes(): number {
    const { freeBytesMin } = this.#parts.limits;
    const withReuse = this.#freeBytes + this.#reusableBytes - freeBytesMin;
    return Math.min(withReuse, this.#freeBytes - freeBytesMin / 2);
  }

  #watchDisk(): void {
    const { fileSystem, logDirectory, dataDirectory } = this.#parts;
    try {
      const folders = dataDirectory === undefined ? [logDirectory] : [logDirectory, dataDirectory];
      this.#freeBytes = Math.min(...folders.map((folder) => fileSystem.freeBytes(folder)));
    } catch (error) {
      this.#freeBytes = Number.POSITIVE_INFINITY;
      this.#parts.logger.log(
        "warn",
        "free_space_unknown",
        `Free space cannot be read: ${String(error)}`,
      );
    }
    this.#bytesSinceLook = 0;
    const low = this.#spareBytes() < this.#bytesWanted;
    if (!low) this.#bytesWanted = 0;
    this.#driver.input({ kind: "disk", low });
  }

  health(): Health {
    const { identity, log, mode } = this.#parts;
    const view = this.#driver.view();
    const failed = this.#driver.failure;
    const lag = lagOf(view);
    const leaderId = this.#leaderOf(view);
    const { damage } = this.#scrubbing;
    const outage = this.#outage();
    const obstacle = failed?.message ?? view.reason;
    const ofMode = mode.health();
    const catchingUp = ofMode.catchingUp ?? null;
    return {
      mode: identity.mode,
      nodeId: identity.nodeId,
      clusterId: identity.clusterId,
      role: view.role,
      isLeader: view.isLeader && failed === undefined,
      leaderId,
      state: failed === undefined ? view.state : "failed",
      reason: obstacle ?? (leaderId === null ? "no leader is known" : catchingUp),
      healthy: failed === undefined && view.state === "ready" && leaderId !== null && !catchingUp,
      term: view.term,
      lastIndex: log.last.index,
      durableIndex: log.durableIndex,
      commitIndex: view.commitIndex,
      appliedIndex: view.appliedIndex,
      firstIndex: log.firstIndex,
      logBytes: log.sizeBytes,
      pendingProposals: this.#pendingCount,
      lagEntries: lag,
      region: null,
      ...ofMode,
      ...(damage === undefined || failed !== undefined ? {} : { healthy: false, reason: damage }),
      ...(outage === undefined ? {} : { state: "unavailable", healthy: false, reason: outage }),
    };
  }

  /**
   * Refuses new writes, drains in-flight ones for at most `drainTimeoutMs`, then flushes and closes
   * the state machine and the log. Writes still pending at that point have an unknown outcome.
   */
  stop(): Promise<void> {
    this.#closing ??= this.#stop();
    return this.#closing;
  }

  /** Tolerates a full disk at shutdown, because the next start replays the log. */
  async #flushAtEnd(): Promise<void> {
    try {
      await this.#parts.stateMachine.flush();
    } catch (error) {
      if (!(error instanceof StateMachineError && error.code === "STORAGE_FULL")) throw error;
      const text = "The disk is full: the next start applies the last writes from the log";
      this.#parts.logger.log("warn", "stopped_behind", text, { reason: error.message });
    }
  }

  async #stop(): Promise<void> {
    const { timers, limits, stateMachine, log, mode } = this.#parts;
    this.#driver.input({ kind: "stop" });
    this.#housekeeping?.();
    this.#scrubbing.close();
    this.#retry?.();
    if (this.#pendingCount > 0 && this.#driver.failure === undefined) {
      this.#drained = deferred();
      const cancel = timers.after(limits.drainTimeoutMs, () => this.#drained?.resolve());
      await this.#drained.promise;
      cancel();
    }
    await closeAllInOrder([
      () => mode.leaving(),
      () => mode.close(),
      async () => this.#driver.end(),
      () => this.#compaction.end(),
      async () => {
        if (this.#driver.failure === undefined) await this.#flushAtEnd();
      },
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
