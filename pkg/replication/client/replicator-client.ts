import {
  InFlightMap,
  invariant,
  type JsonValue,
  NO_POSITION,
  type NodeId,
  type Position,
  type RequestId,
  type Term,
  unreachable,
} from "../../base/index.ts";
import { onAbort } from "../../base/on-abort.ts";
import {
  type Cancel,
  type Clock,
  type Logger,
  silentLogger,
  type Timers,
} from "../../runtime/index.ts";
import type { MemberReply } from "../admin/member-requests.ts";
import type { Command } from "../command.ts";
import { ReadLease } from "../driver/read-lease.ts";
import { type ErrorData, fromErrorData, ReplicationError } from "../errors.ts";
import { withProblems } from "../health/verdict.ts";
import type { Health } from "../health-types.ts";
import { checkTimeline, NO_TIMELINES, timelineOf } from "../history/index.ts";
import type { ReplicationLimits } from "../limits.ts";
import { EXPIRE_ACTION } from "../mode/expiry.ts";
import { extraTimeoutMs } from "../mode/large-entries.ts";
import type { AdminCommand } from "../mode/mode.ts";
import type { ReadRequest } from "../mode/waiting-reads.ts";
import {
  READ_OPTIONS,
  TIMEOUT_OPTIONS,
  WAIT_OPTIONS,
  WRITE_OPTIONS,
} from "../options/call-options.ts";
import { withRequestId } from "../options/request-id.ts";
import { toTimestamp } from "../payload.ts";
import type { PeerCredentials } from "../peer-credentials.ts";
import { type ConflictEvent, isConflictEvent } from "../ports/conflict-events.ts";
import { RAISE_VERSION_ACTION } from "../ports/format-level.ts";
import {
  type ApplyOptions,
  type BarrierOptions,
  isLocalLevel,
  type Mode,
  type ReadLevel,
  type ReadOptions,
  type Receipt,
  type Replicator,
  type ReplicatorEvent,
  type WriteOptions,
} from "../replicator.ts";
import { ADMIN_COMMANDS, type AdminAction } from "../requests.ts";
import { Attempts } from "./attempts.ts";
import { withCallerStack } from "./caller-stack.ts";
import type {
  FromNode,
  NodeChannel,
  OpenChannel,
  PositionResponse,
  ToNode,
  WriteResultData,
} from "./channel.ts";
import { durabilityRefusal } from "./durability.ts";
import { applyHealthEvent, failedHealth } from "./health-events.ts";
import { MemberCalls } from "./member-calls.ts";
import { lacksWrite, PendingWrites } from "./pending-writes.ts";
import { retryUntilDeadline } from "./read-retries.ts";
import { SharedBarriers } from "./shared-barriers.ts";
import { startObstacles, stateProblemsOf } from "./state-problems.ts";
import { WriteBatcher } from "./write-batcher.ts";
import { WriteConsistency, type WritePolicy } from "./write-consistency.ts";

export interface ClientDeps {
  readonly mode: Mode;
  readonly hasPrimaryRegion?: boolean | undefined;
  /** This node's id; null if the id is known only after startup. */
  readonly nodeId: NodeId | null;
  readonly open: OpenChannel;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly createRequestId: () => RequestId;
  readonly limits: ReplicationLimits;
  /** The level of a read that names none. Default: `ONE`. */
  readonly readLevel?: ReadLevel | undefined;
  /** Receives the warnings about options. */
  readonly logger?: Logger | undefined;
  /** Records the metrics of a write, and returns its outcome. */
  readonly observeWrite?: ((write: Promise<Receipt>) => Promise<Receipt> | undefined) | undefined;
  /**
   * Default for how many log entries this node may lag the leader and still serve a read at
   * consistency level `ONE`. Unlimited if null or undefined.
   */
  readonly maxLagEntries?: number | null;
  /**
   * The write consistency required of every write. If undefined, a write is acknowledged as soon as
   * the replication mode's default rule allows.
   */
  readonly writePolicy?: WritePolicy | undefined;
  /**
   * Abandons a call into the application's state machine that has made no progress for `idleMs`.
   * @returns a description of that call; undefined if there is none
   */
  readonly abandonStateMachine?: ((idleMs: number) => string | undefined) | undefined;
  /** Ends a start that only waits for something outside the node. A shutdown awaits the start. */
  readonly cancelStart?: (() => void) | undefined;
}

/** Time allowed after the drain timeout for flushing and closing. */
const STOP_EXTRA_MS = 3_000;
/**
 * The part of `STOP_EXTRA_MS` reserved for closing the log after shutdown has stopped waiting for a
 * hung state machine.
 */
const CLOSE_LOG_MS = 1_000;
const STOP_POLL_MS = 250;
/** How long after a call's deadline the node may take to report why the call has failed. */
const EXPIRY_REPORT_MS = 250;

const RAISING_ACTIONS = ["finish upgrade", RAISE_VERSION_ACTION];

type NodeResponse = PositionResponse | Health | JsonValue;

/**
 * The client through which the application calls its local replication node. It batches writes,
 * matches responses to requests and enforces timeouts.
 */
export class ReplicatorClient implements Replicator {
  /** @internal Requests between the servers of a cluster. */
  readonly memberCalls = new MemberCalls(async (call) => {
    if (this.#deps.mode === "standalone") return [];
    // The node reports the members that time out, so it must not be interrupted before that.
    const timeoutMs = call.timeoutMs + this.#deps.limits.commitTimeoutMs;
    return (await this.order("call members", call, { timeoutMs })) as readonly MemberReply[];
  });
  protected readonly logger: Logger;
  readonly #deps: ClientDeps;
  readonly #batcher: WriteBatcher;
  readonly #pending: PendingWrites;
  readonly #attempts: Attempts;
  readonly #barriers: SharedBarriers<ReadRequest, Position>;
  readonly #consistency: WriteConsistency | undefined;
  readonly #requests = new InFlightMap<number, PromiseWithResolvers<NodeResponse>>();
  readonly #conflictListeners = new Set<(event: ConflictEvent) => void>();
  readonly #listeners = new Set<(event: ReplicatorEvent) => void>();
  readonly #started = Promise.withResolvers<void>();
  readonly #stopped = Promise.withResolvers<void>();
  #channel: NodeChannel | undefined;
  #nextCall = 1;
  #phase: "new" | "starting" | "open" | "closing" | "closed" = "new";
  #failure: ReplicationError | undefined;
  #health: Health | undefined;
  #lease: ReadLease | undefined;
  #timelines = NO_TIMELINES;
  #cachedTimestamp = { atMs: -1, text: "" };
  #closing: Promise<void> | undefined;
  /** Number of calls waiting for startup. */
  #awaitingStart = 0;

  /** @internal `createReplicator` creates the instance. */
  constructor(deps: ClientDeps) {
    this.#deps = deps;
    this.logger = deps.logger ?? silentLogger;
    this.#batcher = new WriteBatcher(deps.clock, deps.timers, deps.limits, (message) =>
      this.#channel?.send(message),
    );
    this.#attempts = new Attempts({ ...deps, propose: this.#propose.bind(this) });
    this.#pending = new PendingWrites(deps.clock, deps.timers, (calls) =>
      this.order(EXPIRE_ACTION, { calls }, { timeoutMs: EXPIRY_REPORT_MS }),
    );
    this.#barriers = new SharedBarriers(deps.timers, (request) => this.#sendBarrier(request));
    this.#consistency =
      deps.writePolicy &&
      new WriteConsistency({
        ...deps,
        policy: deps.writePolicy,
        submit: (command, timeoutMs, options) => {
          // The node may have stopped while the write waited for admission.
          const refusal = this.#refusal();
          return refusal
            ? Promise.reject(refusal)
            : this.#attempts.submit(command, timeoutMs, options);
        },
        request: (action, timeoutMs) => this.order(action, { wait: false }, { timeoutMs }),
      });
    this.#stopped.promise.catch(() => {});
    this.#started.promise.catch(() => {});
  }

  mode(): Mode {
    return this.#deps.mode;
  }

  /**
   * @throws ReplicationError `NO_LEADER` if the id is assigned at startup and the node has not
   * started
   */
  nodeId(): NodeId {
    const id = this.#health?.nodeId ?? this.#deps.nodeId;
    if (id === null) throw new ReplicationError("NO_LEADER", "the node has no id before it starts");
    return id;
  }

  isLeader(): boolean {
    return (
      this.#phase === "open" && this.#failure === undefined && (this.#health?.isLeader ?? false)
    );
  }

  leaderId(): NodeId | null {
    return this.#health?.leaderId ?? null;
  }

  leaderAddr(): string | null {
    return this.#health?.leaderAddr ?? null;
  }

  start(): Promise<void> {
    if (this.#phase !== "new") return this.#started.promise;
    this.#phase = "starting";
    this.#channel = this.#deps.open((message) => this.#deliver(message));
    return this.#started.promise;
  }

  apply(command: Command, given?: WriteOptions | number): Promise<Receipt> {
    try {
      const options = WRITE_OPTIONS.check(given, this.logger);
      return this.#apply(withRequestId(command, options.requestId, this.logger), options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #apply(command: Command, options: WriteOptions): Promise<Receipt> {
    if (this.#phase === "starting")
      return this.#onceStarted(options, (o) => this.#apply(command, o));
    const write = this.#write(command, options);
    return this.#deps.observeWrite?.(write) ?? write;
  }

  #write(command: Command, options: WriteOptions): Promise<Receipt> {
    const { durability } = options;
    const refusal =
      this.#refusal() ??
      (durability && durabilityRefusal(this.#deps.mode, durability, this.#deps.hasPrimaryRegion));
    if (refusal !== undefined) return Promise.reject(refusal);
    if (options.signal?.aborted === true) {
      return Promise.reject(
        new ReplicationError("INVALID", "the signal was aborted before the call"),
      );
    }
    const timeoutMs =
      options.timeoutMs ||
      this.#deps.limits.commitTimeoutMs + extraTimeoutMs(command.data.byteLength);
    if (this.#consistency !== undefined)
      return this.#consistency.write(command, timeoutMs, options);
    return this.#attempts.submit(command, timeoutMs, options);
  }

  #propose(
    { type, data }: Command,
    requestId: RequestId,
    timeoutMs: number,
    { durability, signal, term, routing, claim, timeoutMs: explicitMs }: WriteOptions,
    attempt?: string,
  ): Promise<Receipt> {
    const call = this.#nextCall;
    this.#nextCall += 1;
    this.#batcher.add(call, {
      type,
      data,
      requestId,
      attempt,
      timestamp: this.#timestamp(),
      durability,
      routing: term === undefined ? routing : { ...routing, term },
      claim,
      deadlineMs: explicitMs ? this.#deps.clock.monotonicMs() + timeoutMs : undefined,
    });
    return this.#pending.wait(call, timeoutMs, signal, !explicitMs);
  }

  async applyBatch(
    commands: readonly Command[],
    given?: WriteOptions | number,
  ): Promise<readonly PromiseSettledResult<Receipt>[]> {
    const options = WRITE_OPTIONS.check(given, this.logger);
    if (options.requestId !== undefined && commands.some(({ requestId }) => !requestId)) {
      const message = "no command was applied: each command of a batch needs its own requestId";
      const hint = "pass { ...command, requestId }";
      throw new ReplicationError("INVALID", message, { field: "requestId", hint });
    }
    return Promise.allSettled(commands.map((command) => this.apply(command, options)));
  }

  /**
   * Holds a call that arrives during log recovery until the node has started.
   * @throws ReplicationError `NO_LEADER` if startup outlasts the caller's timeout
   */
  async #onceStarted<O extends ApplyOptions, T>(options: O, call: (left: O) => Promise<T>) {
    const { clock, timers, limits } = this.#deps;
    if (this.#awaitingStart >= limits.pendingProposalsMax) throw starting();
    const timeoutMs = options.timeoutMs || limits.commitTimeoutMs;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const timeout = Promise.withResolvers<never>();
    const abort = () => timeout.reject(starting());
    const cancel = timers.after(timeoutMs, abort);
    options.signal?.addEventListener("abort", abort, { once: true });
    this.#awaitingStart += 1;
    try {
      await Promise.race([this.#started.promise, timeout.promise]);
    } finally {
      this.#awaitingStart -= 1;
      cancel();
      options.signal?.removeEventListener("abort", abort);
    }
    return call({ ...options, timeoutMs: Math.max(1, deadlineMs - clock.monotonicMs()) });
  }

  #refusal(): ReplicationError | undefined {
    if (this.#failure !== undefined) return this.#failure;
    if (this.#phase === "new" || this.#phase === "starting") return starting();
    if (this.#phase === "closing") {
      return new ReplicationError("SHUTTING_DOWN", "the node is stopping");
    }
    if (this.#phase === "closed") return new ReplicationError("CLOSED", "the node was shut down");
    const waiting = this.#pending.size + (this.#consistency?.size ?? 0);
    if (waiting >= this.#deps.limits.pendingProposalsMax) {
      return new ReplicationError("OVERLOADED", `${waiting} writes are already waiting`, {
        retryAfterMs: this.#deps.limits.applyRetryMs,
      });
    }
    return undefined;
  }

  /** Formats the timestamp at most once per millisecond. */
  #timestamp(): string {
    const nowMs = this.#deps.clock.wallMs();
    if (nowMs !== this.#cachedTimestamp.atMs) {
      this.#cachedTimestamp = { atMs: nowMs, text: toTimestamp(nowMs) };
    }
    return this.#cachedTimestamp.text;
  }

  /** @internal The last write that was acknowledged through this node. */
  get lastAcknowledged(): Position {
    return this.#pending.lastAcknowledged;
  }

  /** @internal Undefined until the node has started. */
  get readLease(): ReadLease | undefined {
    return this.#lease;
  }

  /** SM-20: without a level, the configured one applies and the read sees this node's own writes. */
  read(level?: ReadLevel | BarrierOptions, given?: BarrierOptions): Promise<Position> {
    try {
      const first = READ_OPTIONS.check(typeof level === "string" ? { level } : level, this.logger);
      const options = given === undefined ? first : READ_OPTIONS.check(given, this.logger);
      const named = first.level ?? options.level;
      if (named !== undefined) return this.#read(named, options);
      const { readLevel = "ONE" } = this.#deps;
      return this.#read(readLevel, { ...options, seesOwnWrites: true });
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async #read(level: ReadLevel, options: ReadOptions): Promise<Position> {
    if (this.#phase === "starting") return this.#onceStarted(options, (o) => this.#read(level, o));
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#phase !== "open" && this.#phase !== "closing") throw this.#refusal();
    const after = options.after?.index ?? 0;
    // A standalone node acknowledges every write itself, so the position of its last acknowledged
    // write satisfies every read consistency level.
    const seen = this.#pending.lastAcknowledged;
    const applied = this.#deps.mode === "standalone" ? seen.index : 0;
    if (options.after !== undefined) checkTimeline(this.#timelines, options.after, applied);
    if (this.#deps.mode === "standalone" && after <= seen.index) return seen;
    const nowMs = this.#deps.clock.monotonicMs();
    const maxLagEntries = options.maxLagEntries ?? this.#deps.maxLagEntries ?? null;
    const key = options.key !== undefined && this.#mayBlockKeys(level) ? options.key : undefined;
    const leased = this.#leasedPosition(nowMs, level, key !== undefined, maxLagEntries !== null);
    if (
      leased !== undefined &&
      after <= leased.index &&
      !(options.seesOwnWrites && lacksWrite(leased, seen))
    ) {
      if (options.after !== undefined) checkTimeline(this.#timelines, options.after, leased.index);
      return leased;
    }
    const timeoutMs = options.timeoutMs || this.#deps.limits.commitTimeoutMs;
    const waitsFor = this.#deps.mode === "standalone" ? 0 : after;
    const request = { level, after: waitsFor, maxLagEntries, timeoutMs, key };
    const name = `${level} ${waitsFor} ${maxLagEntries} ${timeoutMs} ${key ?? ""}`;
    let reached: Position;
    try {
      reached = await this.#barriers.join(name, request, options.signal);
    } catch (error) {
      reached = await this.#retryBarrier(error, request, nowMs, options);
    }
    if (options.after !== undefined) checkTimeline(this.#timelines, options.after, reached.index);
    // The leader acknowledges a forwarded write before this node has applied it.
    if (options.seesOwnWrites && lacksWrite(reached, seen)) {
      const leftMs = Math.max(1, Math.ceil(nowMs + timeoutMs - this.#deps.clock.monotonicMs()));
      return this.#awaitOwnWrite(seen, { ...options, timeoutMs: leftMs, seesOwnWrites: false });
    }
    if (after <= reached.index) return reached;
    throw new ReplicationError(
      "LAGGING",
      `the bookmark is at ${after}, this node at ${reached.index}`,
      {
        retryAfterMs: 100,
        hint: "the bookmark may be from another cluster or from before a restore",
      },
    );
  }

  /** Continues a read whose barrier has failed, if its caller has set a timeout. */
  async #retryBarrier(
    first: unknown,
    request: ReadRequest,
    sinceMs: number,
    { timeoutMs, signal }: ApplyOptions,
  ): Promise<Position> {
    try {
      if (!timeoutMs || !(first instanceof ReplicationError)) throw first;
      const read = {
        deadlineMs: sinceMs + timeoutMs,
        sendBarrier: (leftMs: number) => {
          const next = { ...request, timeoutMs: leftMs };
          return this.#barriers.join(JSON.stringify(next), next, signal);
        },
        isAbandoned: () => this.#phase !== "open" || signal?.aborted === true,
        hasLeader: () => this.leaderId() !== null,
      };
      return await retryUntilDeadline(this.#deps, read, first);
    } catch (error) {
      throw error instanceof ReplicationError ? withCallerStack(error) : error;
    }
  }

  async #awaitOwnWrite(write: Position, options: ReadOptions): Promise<Position> {
    try {
      // Without its term, a write that a failover has lost is not rejected as a bookmark.
      return await this.#read("ONE", { ...options, after: { ...NO_POSITION, index: write.index } });
    } catch (error) {
      // A failover during the wait may have lost the write.
      if ((this.#health?.term ?? 0) > write.term) {
        const reached = await this.#read("ONE", options);
        if (!lacksWrite(reached, write)) return reached;
      }
      if (!(error instanceof ReplicationError) || error.code !== "LAGGING") throw error;
      const message = `this node has not applied entry ${write.index}, which it has acknowledged: ${error.message}`;
      const hint = "read at the level ONE, or restore its leader: nornicctl explain leader";
      throw new ReplicationError("LAGGING", message, { ...error.details, hint });
    }
  }

  async #sendBarrier(request: ReadRequest): Promise<Position> {
    if (this.#failure !== undefined || this.#phase === "closed") throw this.#refusal();
    const sentMs = this.#deps.clock.monotonicMs();
    const read = (call: number): ToNode => ({ kind: "read", call, request });
    const { position, lease } = (await this.#request(read, request)) as PositionResponse;
    if (lease !== undefined) this.#lease?.accept(lease, request.level, sentMs);
    return position;
  }

  /** RB-6: only a Raft leader holds a strong read back for the uncommitted writes of its key. */
  #mayBlockKeys(level: ReadLevel): boolean {
    if (level === "ONE" || level === "LOCAL_ONE" || this.#deps.mode === "ha_standby") return false;
    const leader = this.leaderId();
    return leader === null || leader === this.nodeId();
  }

  #leasedPosition(
    nowMs: number,
    level: ReadLevel,
    hasKey: boolean,
    limitsLag: boolean,
  ): Position | undefined {
    // A read of a key must not overtake this client's writes that the node has not received yet.
    if (this.#phase !== "open" || (hasKey && this.#pending.size > 0)) return undefined;
    if (level === "LEADER") return this.#lease?.leaderPosition(nowMs, hasKey);
    const isLocal = level === "ONE" || level === "LOCAL_ONE";
    return isLocal ? this.#lease?.localPosition(nowMs, limitsLag) : undefined;
  }

  timelineOf(position: Position): string | undefined {
    return timelineOf(this.#timelines, position);
  }

  /** Sends an admin command to the node. */
  async order(
    action: string,
    args: AdminCommand["args"],
    given?: ApplyOptions,
  ): Promise<JsonValue> {
    const options = WAIT_OPTIONS.check(given, this.logger);
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#phase !== "open" && this.#phase !== "closing") throw this.#refusal();
    const defaultMs = ADMIN_COMMANDS[action as AdminAction]?.timeoutMs;
    const timeoutMs = options.timeoutMs || (defaultMs ?? this.#deps.limits.commitTimeoutMs);
    const timeout = { ms: timeoutMs, isDefault: !options.timeoutMs };
    const order = { action, args } as AdminCommand;
    const message = (call: number): ToNode => ({ kind: "order", call, order, timeout });
    const waitOptions = { timeoutMs, signal: options.signal };
    const result = (await this.#request(message, waitOptions, "COMMIT_UNKNOWN")) as JsonValue;
    if (action === "give up region" || action === "readmit region") this.#consistency?.invalidate();
    // Later reads must see the new format level, whose log entry has no receipt.
    if (RAISING_ACTIONS.includes(action) && this.#deps.mode === "standalone") {
      const { appliedIndex: index, term } = await this.health();
      this.#pending.acknowledge({ index, term });
    }
    return result;
  }

  /**
   * Replaces the secrets and certificates with which the node authenticates to its peers.
   * @throws ReplicationError `INVALID` if they are unusable; the old ones then stay in effect
   */
  async renew(proof: PeerCredentials): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#phase !== "open") throw this.#refusal();
    await this.#request((call) => ({ kind: "renew", call, proof }), {}, "COMMIT_UNKNOWN");
  }

  async health(): Promise<Health> {
    const isOpen = this.#phase === "open" || this.#phase === "closing";
    if (isOpen && (this.#failure === undefined || this.#health === undefined)) {
      const response = this.#request((call) => ({ kind: "health", call }), {});
      // The node's thread can end before it responds.
      const latest = await (this.#phase === "closing"
        ? Promise.race([response, this.#stopped.promise.catch(() => {})])
        : response);
      this.#health = (latest as Health | undefined) ?? this.#health;
    }
    if (this.#health === undefined) {
      if (this.#phase !== "starting" || this.#failure) throw this.#refusal() ?? starting();
      const critical = stateProblemsOf(this).find(({ severity }) => severity === "critical");
      throw starting(startObstacles.get(this) ?? critical?.cause);
    }
    return withProblems(this.#health, stateProblemsOf(this));
  }

  /**
   * Returns the replication node's metrics as plain data. The node may run in another thread, so
   * the caller merges them with the metrics of its own thread.
   */
  async metrics(given?: ApplyOptions): Promise<object | undefined> {
    const options = WAIT_OPTIONS.check(given, this.logger);
    if (this.#phase !== "open" || this.#failure !== undefined) return undefined;
    return (await this.#request((call) => ({ kind: "metrics", call }), options)) as object;
  }

  #request(
    buildMessage: (call: number) => ToNode,
    options: ApplyOptions,
    timeout: "LAGGING" | "COMMIT_UNKNOWN" = "LAGGING",
  ): Promise<NodeResponse> {
    const call = this.#nextCall;
    this.#nextCall += 1;
    const response = Promise.withResolvers<NodeResponse>();
    this.#requests.set(call, response);
    const timeoutMs = options.timeoutMs || this.#deps.limits.commitTimeoutMs;
    const message = buildMessage(call);
    const { timers, limits } = this.#deps;
    const timeOut = (): void => {
      const within = `within ${timeoutMs / 1_000} s`;
      const isLeaderless = message.kind === "read" && this.leaderId() === null;
      response.reject(
        isLeaderless
          ? new ReplicationError(timeout, `no leader confirmed the read ${within}`, {
              hint: "find the missing nodes: nornicctl explain leader",
            })
          : new ReplicationError(timeout, `the node did not answer ${within}`),
      );
    };
    // The node refuses such a read at its last tick before the default timeout. If the process was
    // paused then, this timer is due too, and must not hide the cause.
    const awaitsRefusal =
      message.kind === "read" &&
      !isLocalLevel(message.request.level) &&
      timeoutMs === limits.commitTimeoutMs;
    let cancel = timers.after(timeoutMs, () => {
      if (awaitsRefusal) cancel = timers.after(EXPIRY_REPORT_MS, timeOut);
      else timeOut();
    });
    const unsubscribe =
      options.signal &&
      onAbort(options.signal, () =>
        response.reject(new ReplicationError(timeout, "the caller stopped waiting")),
      );
    this.#batcher.flush();
    this.#channel?.send(message);
    return response.promise.finally(() => {
      unsubscribe?.();
      cancel();
      this.#requests.take(call);
    });
  }

  async waitForLeader(timeout?: number | Pick<ApplyOptions, "timeoutMs">): Promise<NodeId> {
    const given = typeof timeout === "object" ? timeout : { timeoutMs: timeout };
    const { timeoutMs = this.#deps.limits.commitTimeoutMs } = TIMEOUT_OPTIONS.check(
      given,
      this.logger,
    );
    const cancelled = Promise.withResolvers<NodeId>();
    const cancel = this.#deps.timers.after(timeoutMs, () =>
      cancelled.reject(
        new ReplicationError("NO_LEADER", `no leader within ${timeoutMs / 1_000} s`),
      ),
    );
    const check = () => {
      const leader = this.#failure === undefined ? this.leaderId() : null;
      if (leader !== null) cancelled.resolve(leader);
    };
    const stop = this.onEvent(check);
    check();
    return cancelled.promise.finally(() => {
      cancel();
      stop();
    });
  }

  onEvent(listener: (event: ReplicatorEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Reports conflicts between regions as they open and end. Only mode `multi_region` has any.
   * @returns a function that removes the listener
   */
  onConflict(listener: (event: ConflictEvent) => void): () => void {
    this.#conflictListeners.add(listener);
    return () => this.#conflictListeners.delete(listener);
  }

  #deliver(message: FromNode): void {
    switch (message.kind) {
      case "started":
        this.#health = message.health;
        this.#lease = message.lease && new ReadLease(message.lease);
        this.#phase = "open";
        // A member may yet discard what it has applied, so its reads must not wait for that.
        if (this.#deps.mode === "standalone")
          this.#pending.acknowledge({
            index: message.health.appliedIndex,
            term: message.health.term,
          });
        this.#started.resolve();
        return;
      case "start_failed":
        this.#fail(message.error);
        this.#started.reject(this.#failure);
        return;
      case "answers":
        for (const result of message.answers) this.#onWriteResult(result);
        this.#lease?.publishAcknowledged(this.#pending.lastAcknowledged);
        this.#batcher.onResponse();
        return;
      case "position":
        this.#requests.get(message.call)?.resolve(message);
        return;
      case "health":
        this.#requests.get(message.call)?.resolve(message.health);
        return;
      case "metrics":
        this.#requests.get(message.call)?.resolve(message.metrics);
        return;
      case "ordered":
        this.#requests.get(message.call)?.resolve(message.result);
        return;
      case "refused":
        this.#requests.get(message.call)?.reject(fromErrorData(message.error));
        return;
      case "member_request":
        void this.memberCalls.handle(message.request).then((result) => {
          if (this.#phase !== "closed")
            this.#channel?.send({ kind: "member_response", call: message.call, result });
        });
        return;
      case "event":
        this.#onEvent(message.event);
        return;
      case "grace":
        this.#pending.setGrace(message.ms);
        return;
      case "level":
        this.#attempts.level = message.level;
        return;
      case "timelines":
        this.#timelines = message.timelines;
        return;
      case "failed":
        this.#fail(message.error);
        return;
      case "stopped":
        if (message.error === undefined) this.#stopped.resolve();
        else this.#stopped.reject(fromErrorData(message.error));
        return;
      default:
        unreachable(message);
    }
  }

  #onWriteResult(result: WriteResultData): void {
    if ("error" in result) {
      this.#pending.reject(result.call, fromErrorData(result.error));
      return;
    }
    const { call, index, term, durability, replayed, value } = result;
    invariant(index > 0, "an acknowledged write must have a position");
    this.#pending.resolve(call, {
      index: index as Receipt["index"],
      term: term as Term,
      durability,
      replayed,
      result: value,
    });
  }

  #onEvent(event: ReplicatorEvent | ConflictEvent): void {
    if (isConflictEvent(event)) {
      for (const listener of this.#conflictListeners) listener(event);
      return;
    }
    if (this.#health !== undefined) this.#health = applyHealthEvent(this.#health, event);
    if (event.kind === "leader") void this.health().catch(() => {});
    for (const listener of this.#listeners) listener(event);
  }

  /**
   * Rejects all pending calls after the node has failed. Unsent writes were certainly not applied.
   * Writes in flight may be in the log, so their outcome is unknown.
   */
  #fail(error: ErrorData): void {
    this.#failure ??= fromErrorData(error);
    const failure = this.#failure;
    this.#health &&= failedHealth(this.#health, failure.message);
    for (const call of this.#batcher.discard())
      this.#pending.reject(call, withCallerStack(failure));
    this.#pending.abandon(`the node failed: ${failure.message}`, failure);
    this.#consistency?.abandon();
    for (const response of this.#requests.values()) response.reject(failure);
  }

  shutdown(): Promise<void> {
    this.#closing ??= this.#shutdown();
    return this.#closing;
  }

  async #shutdown(): Promise<void> {
    if (this.#phase === "new") {
      this.#phase = "closed";
      return;
    }
    const stopMs = this.#deps.limits.drainTimeoutMs + STOP_EXTRA_MS;
    this.#deps.cancelStart?.();
    let stuck = await this.#awaitStart(stopMs);
    this.#phase = "closing";
    if (this.#consistency !== undefined) {
      await this.#consistency.drain(this.#deps.limits.drainTimeoutMs);
    }
    this.#batcher.flush();
    this.#barriers.flush();
    this.#channel?.send({ kind: "stop" });
    const { timers, abandonStateMachine } = this.#deps;
    // Limit the wait, because a node with a hung disk may never report that it has stopped.
    const cancel = timers.after(stopMs, () => this.#stopped.reject(notClosed(stopMs, stuck)));
    const cancelAbandon =
      abandonStateMachine &&
      timers.after(stopMs - CLOSE_LOG_MS, () => {
        stuck ??= abandonStateMachine(0);
      });
    try {
      await this.#stopped.promise.finally(() => {
        if (stuck !== undefined) throw notClosed(stopMs, stuck);
      });
    } finally {
      cancel();
      cancelAbandon?.();
      this.#phase = "closed";
      this.#pending.abandon("the node was shut down before it was answered");
      this.#consistency?.abandon();
      await this.#channel?.close();
    }
  }

  /**
   * Waits during shutdown for startup to end, however long log replay takes, unless a state machine
   * call hangs.
   * @returns a description of the hung call that was abandoned, if any
   */
  async #awaitStart(stopMs: number): Promise<string | undefined> {
    const { timers, abandonStateMachine } = this.#deps;
    let cancel: Cancel | undefined;
    let stuck: string | undefined;
    const check = () => {
      stuck = abandonStateMachine?.(stopMs - CLOSE_LOG_MS);
      if (stuck === undefined) cancel = timers.after(STOP_POLL_MS, check);
    };
    if (abandonStateMachine !== undefined && this.#phase === "starting") check();
    await this.#started.promise.catch(() => {});
    cancel?.();
    return stuck;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.shutdown();
  }
}

function notClosed(stopMs: number, cause: string | undefined): ReplicationError {
  const message = `not closed within ${stopMs / 1_000} s`;
  if (cause === undefined) return new ReplicationError("STORAGE_FAILED", message);
  return new ReplicationError("STORAGE_FAILED", `${message}: ${cause}`, {
    hint: "end the process; the log holds every acknowledged write",
  });
}

function starting(cause?: string): ReplicationError {
  const message = `the node has not started yet${cause === undefined ? "" : `: ${cause}`}`;
  return new ReplicationError("NO_LEADER", message, { retryAfterMs: 500 });
}
