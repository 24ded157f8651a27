import { type Awaitable, type JsonValue, NO_POSITION, type Position } from "../base/index.js";
import {
  type Command,
  type Health,
  READ_LEVELS,
  type ReadLevel,
  type Receipt,
  ReplicationError,
  type Replicator,
} from "../replication/index.js";
import type { SnapshotReader } from "../replication/ports/index.js";
import type { Clock, Logger, Metrics, Timers } from "../runtime/index.js";
import type {
  ConflictReads,
  EdgeQuery,
  LevelFeature,
  NodeQuery,
  Operation,
  OperationResult,
  RowCommand,
} from "../storage/index.js";
import {
  checkBookmark,
  checkNotLost,
  edgeKey,
  encodeCanonicalOperations,
  encodeOperations,
  encodeQueryWrites,
  encodeRows,
  inspectOperations,
  KEY_REUSED,
  LEVEL_FIRST,
  nodeKey,
} from "../storage/index.js";
import { Admission } from "./admission.js";
import { type AuthenticationPolicy, Authenticator } from "./authentication.js";
import { parseBookmark, toBookmark } from "./bookmark.js";
import { ByteTurns } from "./byte-turns.js";
import { ChangeFeed } from "./change-feed.js";
import { checkChanges } from "./check-changes.js";
import { conflictActions } from "./conflict-actions.js";
import { ConflictMeter } from "./conflict-meter.js";
import { EventFan } from "./event-fan.js";
import { CHECK_NAMES, type CheckName, runChecks, within } from "./health-checks.js";
import { History } from "./history.js";
import { countLeaderChanges } from "./leader-changes.js";
import { lenientOperations } from "./lenient-operations.js";
import { Levels } from "./levels.js";
import { SERVICE_LIMITS, type ServiceLimits } from "./limits.js";
import { ReplicationGauges } from "./replication-gauges.js";
import { toRequestId } from "./request-id.js";
import type {
  AdminAction,
  AdminActions,
  ChangesRequest,
  ReadAnswer,
  ReadOptions,
  ReplicasReport,
  RowWriteOptions,
  Service,
  ServiceEvent,
  VerifyReport,
  WriteAnswer,
  WriteOptions,
} from "./service.js";
import type { ServiceStorage } from "./service-storage.js";
import { Verifications } from "./verifications.js";
import { WriteMeters } from "./write-meters.js";
import { wrongMode } from "./wrong-mode.js";

export interface ServiceParts {
  readonly replicator: Replicator;
  readonly storage: ServiceStorage;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly authentication: AuthenticationPolicy;
  /** The default read consistency level. */
  readonly readLevel?: ReadLevel | undefined;
  readonly limits?: Partial<ServiceLimits> | undefined;
  /** Free bytes on the data volume, for the `disk` check. */
  readonly freeBytes?: (() => Awaitable<number>) | undefined;
  /** Overrides the storage's `snapshot`. */
  readonly snapshot?: (() => Promise<SnapshotReader>) | undefined;
  /** The admin commands of this replication mode. Others fail with `CONFLICT`. */
  readonly adminActions?: AdminActions | undefined;
  /** Compares the replicas of all members. Absent on a standalone node. */
  readonly verifyReplicas?: (() => Promise<ReplicasReport>) | undefined;
  /**
   * Role changes of this node, oldest first, persisted across restarts. Absent if none are
   * persisted.
   */
  readonly failovers?: (() => Promise<JsonValue>) | undefined;
  /** Fetches the leader's health report, which covers all members. */
  readonly leaderHealth?: (() => Promise<Health>) | undefined;
}

const VERIFY_TRIES_MAX = 5;

/** Creates the service of one node. It does not take ownership of its dependencies. */
export function createService(parts: ServiceParts): Service {
  return new NodeService(parts);
}

class NodeService implements Service {
  readonly admission: Admission;
  readonly authenticator: Authenticator;
  readonly limits: ServiceLimits;
  readonly nodeId: string;
  readonly #parts: ServiceParts;
  readonly #turns: ByteTurns;
  readonly #feed: ChangeFeed;
  readonly #history: History;
  readonly #fan: EventFan;
  readonly #gauges: ReplicationGauges;
  readonly #meters: WriteMeters;
  readonly #conflicts: ConflictMeter | undefined;
  readonly #adminActions: AdminActions;
  readonly #levels: Levels;
  readonly #verifications: Verifications;
  readonly #stopRecording: readonly (() => void)[];
  readonly #readLevel: ReadLevel;

  constructor(parts: ServiceParts) {
    const limits = { ...SERVICE_LIMITS, ...parts.limits };
    this.limits = limits;
    this.#parts = parts;
    this.nodeId = parts.replicator.nodeId();
    this.admission = new Admission({
      requestsMax: limits.requestsInFlightMax,
      bytesMax: limits.bytesInFlightMax,
    });
    this.authenticator = new Authenticator(parts.authentication, parts.clock, parts.logger);
    this.#turns = new ByteTurns(limits.largeCommandsBytesMax, parts.timers);
    this.#feed = new ChangeFeed(parts.storage, parts.timers, limits);
    this.#history = new History(limits.historyEventsMax);
    this.#fan = new EventFan(parts, limits);
    this.#verifications = new Verifications(
      parts.clock,
      (read) => this.#verifyAll(read),
      async () => {
        const { nodes, edges } = await parts.storage.counts(NO_POSITION);
        return nodes + edges;
      },
    );
    if (hasConflicts(parts.storage)) {
      this.#conflicts = new ConflictMeter(parts.storage, parts.metrics);
    }
    this.#gauges = new ReplicationGauges(parts.metrics);
    this.#meters = new WriteMeters(parts.metrics, parts.clock);
    this.#stopRecording = [
      this.#history.record(parts.replicator),
      countLeaderChanges(parts.replicator, parts.metrics),
    ];
    this.#readLevel = parts.readLevel ?? "ONE";
    const { storage, replicator } = parts;
    this.#adminActions = {
      ...(hasConflicts(storage) ? conflictActions(storage, replicator) : {}),
      ...parts.adminActions,
    };
    this.#levels = new Levels({ storage, timers: parts.timers, actions: this.#adminActions });
  }

  async write(operations: unknown, options: WriteOptions = {}): Promise<WriteAnswer> {
    const receipt = await this.#metered(() => this.#apply(operations, options));
    return {
      results: receipt.result as unknown as readonly OperationResult[],
      receipt,
      bookmark: toBookmark(receipt),
    };
  }

  writeRows(command: RowCommand, options: RowWriteOptions = {}): Promise<Receipt> {
    return this.#metered(async () => {
      await this.#levels.need("tables", "SQL tables", options.signal);
      return this.#replicate(encodeRows(command), options);
    });
  }

  async #metered(write: () => Promise<Receipt>): Promise<Receipt> {
    const startedMs = this.#meters.now();
    try {
      const receipt = await write();
      this.#meters.acknowledged(startedMs, receipt.replayed);
      this.#feed.notify(receipt.index);
      return receipt;
    } catch (error) {
      this.#meters.failed(error);
      throw error;
    }
  }

  allows(feature: LevelFeature): Promise<boolean> {
    return this.#levels.allows(feature);
  }

  getNode(id: string, options?: ReadOptions) {
    return this.#read({ key: nodeKey(id), ...options }, (at) =>
      this.#parts.storage.getNode(id, at),
    );
  }

  getEdge(id: string, options?: ReadOptions) {
    return this.#read({ key: edgeKey(id), ...options }, (at) =>
      this.#parts.storage.getEdge(id, at),
    );
  }

  findNodes(query: NodeQuery, options?: ReadOptions) {
    return this.#read(options, (at) => this.#parts.storage.findNodes(query, at));
  }

  findEdges(query: EdgeQuery, options?: ReadOptions) {
    return this.#read(options, (at) => this.#parts.storage.findEdges(query, at));
  }

  counts(options?: ReadOptions) {
    return this.#read(options, (at) => this.#parts.storage.counts(at));
  }

  indexes(options?: ReadOptions) {
    return this.#read(options, (at) => this.#parts.storage.indexes(at));
  }

  async changes(request: ChangesRequest) {
    await this.#reach(request.after);
    return this.#feed.open(request);
  }

  onEvent(listener: (event: ServiceEvent) => void): () => void {
    return this.#fan.add(listener);
  }

  health() {
    return this.#parts.replicator.health();
  }

  async clusterHealth(): Promise<Health> {
    const own = await this.health();
    const { leaderHealth, logger } = this.#parts;
    if (!leaderHealth || own.leaderId === null || own.leaderId === own.nodeId) return own;
    try {
      return await leaderHealth();
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      logger.log("debug", "leader_silent", "The leader did not return its health report", {
        reason,
      });
      return own;
    }
  }

  checks(names: readonly CheckName[] = CHECK_NAMES) {
    return runChecks(names, { ...this.#parts, limits: this.limits });
  }

  async refreshMetrics(): Promise<void> {
    this.#meters.publish();
    const checkTimeoutMs = this.limits.scrapeWaitMs;
    const sources = { ...this.#parts, limits: { ...this.limits, checkTimeoutMs } };
    const [health, checks] = await Promise.all([
      within(() => sources.replicator.health(), sources).catch(() => undefined),
      runChecks(CHECK_NAMES, sources),
    ]);
    this.#gauges.set(health, checks);
    const isStoreThere = checks.every(({ name, ok }) => ok || name !== "storage");
    if (isStoreThere) await this.#conflicts?.count();
  }

  history() {
    return this.#history.entries();
  }

  async failovers() {
    return (await this.#parts.failovers?.()) ?? [];
  }

  async walPosition(): Promise<{ applied: Position; durable: Position }> {
    const { storage } = this.#parts;
    return {
      applied: await storage.getWALPosition(),
      durable: await storage.durablePosition(),
    };
  }

  verify(): Promise<VerifyReport> {
    return this.#verifications.join();
  }

  verification() {
    return this.#verifications.state();
  }

  async #verifyAll(read: Int32Array): Promise<VerifyReport> {
    // Compare the replicas first: that repairs diverged ones, possibly including this node's rows.
    const replicas = await this.#verifyReplicas();
    const own = await this.#verifyRows(read);
    const compared = replicas?.result === "unknown" ? "unknown" : "different";
    const result = !own.equal ? "different" : replicas?.equal === false ? compared : "equal";
    const report = { ...own, equal: result === "equal", result } as const;
    return replicas ? { ...report, replicas } : report;
  }

  async #verifyReplicas(): Promise<ReplicasReport | undefined> {
    try {
      return await this.#parts.verifyReplicas?.();
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      return { equal: false, result: "unknown", reason: error.message };
    }
  }

  async #verifyRows(read: Int32Array): Promise<Omit<VerifyReport, "result">> {
    const { storage, logger } = this.#parts;
    if (!storage.recomputeDigest) {
      throw new ReplicationError("CONFLICT", "this storage cannot recompute its digest");
    }
    for (let tries = 0; tries < VERIFY_TRIES_MAX; tries += 1) {
      read[0] = 0;
      const fresh = await storage.recomputeDigest(read);
      const kept = await storage.digest();
      if (fresh.position.index !== kept.position.index) continue;
      const differing = kept.shards.flatMap((sum, at) => (sum === fresh.shards[at] ? [] : [at]));
      if (differing.length > 0) {
        logger.log("error", "verify_mismatch", "Stored data does not match its digest", {
          index: kept.position.index,
          shards: differing.length,
        });
      }
      const { position } = kept;
      return { equal: differing.length === 0, position, shards: kept.shards.length, differing };
    }
    throw new ReplicationError(
      "CONFLICT",
      "concurrent writes interrupted every verification attempt",
      {
        retryAfterMs: 1000,
        hint: "retry when there are fewer writes",
      },
    );
  }

  snapshot() {
    return this.#parts.snapshot?.() ?? this.#parts.storage.snapshot();
  }

  async administer(
    action: AdminAction,
    args: { readonly [name: string]: JsonValue },
  ): Promise<JsonValue> {
    const run = this.#adminActions[action];
    if (run) return run(args);
    throw wrongMode(action, this.#parts.replicator.mode());
  }

  close(): void {
    this.admission.close();
    this.#feed.close();
    this.#fan.close();
    for (const stop of this.#stopRecording) stop();
  }

  async #apply(operations: unknown, options: WriteOptions): Promise<Receipt> {
    const plain = lenientOperations(operations);
    const { operations: valid, level } = inspectOperations(plain);
    // Fast path: almost all operations are valid at every format level.
    if (level > LEVEL_FIRST) await this.#levels.check(plain, level, options.signal);
    const { storage, timers } = this.#parts;
    await checkChanges(valid, storage, timers, () => this.allows("changesBound"));
    const requestId = toRequestId(options.requestId);
    const encode = options.isQuery ? encodeQueryWrites : encodeCanonicalOperations;
    const { type, data } = (requestId === undefined ? encodeOperations : encode)(valid);
    const receipt = await this.#replicate({ type, data, requestId }, options);
    if (receipt.replayed && !options.isQuery) checkSameRequest(valid, receipt.result);
    return receipt;
  }

  async #replicate(command: Command, options: WriteOptions): Promise<Receipt> {
    const { timeoutMs, durability, signal } = options;
    this.#checkTimeout(timeoutMs);
    const bytes = command.data.byteLength;
    this.admission.enter(bytes);
    let makeRoom = () => {};
    try {
      if (bytes >= this.limits.largeCommandBytes) makeRoom = await this.#turns.take(bytes, options);
      return await this.#parts.replicator.apply(command, { timeoutMs, durability, signal });
    } finally {
      makeRoom();
      this.admission.leave(bytes);
    }
  }

  async #read<T>(
    options: ReadOptions & { readonly key?: string } = {},
    run: (at: Position) => Promise<T>,
  ): Promise<ReadAnswer<T>> {
    const level = options.level ?? this.#readLevel;
    if (!READ_LEVELS.includes(level)) {
      throw new ReplicationError("INVALID", "consistency: unknown read level", {
        field: "consistency",
        hint: `the levels are ${READ_LEVELS.join(", ")}`,
      });
    }
    const after = options.after === undefined ? undefined : parseBookmark(options.after);
    this.#checkTimeout(options.timeoutMs);
    this.admission.enter(0);
    try {
      const { key, maxLagEntries, timeoutMs, signal } = options;
      const wanted = { key, after, maxLagEntries, timeoutMs, signal };
      if (after !== undefined) await checkNotLost(this.#parts.storage, after);
      const at = await this.#parts.replicator.read(level, wanted);
      await checkBookmark(this.#parts.storage, after, at);
      try {
        return { value: await run(at), bookmark: toBookmark(at) };
      } catch (error) {
        const behind = error instanceof ReplicationError && error.code === "LAGGING";
        if (!behind || level !== "ONE" || after !== undefined) throw error;
        // On a full disk the commit index is ahead of the applied state. Level `ONE` allows reading
        // that state.
        const here = await this.#parts.storage.getWALPosition();
        return { value: await run(NO_POSITION), bookmark: toBookmark(here) };
      }
    } finally {
      this.admission.leave(0);
    }
  }

  /**
   * Waits until `given` is applied locally, in case this node lags. An index that never arrives
   * belongs to another history, for example from before a restore, and streaming from it would
   * silently skip new writes.
   * @throws ReplicationError `LAGGING`
   */
  async #reach(given: ChangesRequest["after"]): Promise<void> {
    const { storage, replicator } = this.#parts;
    const after = typeof given === "number" ? { ...NO_POSITION, index: given } : given;
    if (after.index <= (await storage.getWALPosition()).index) return;
    // Fail fast if a restored store can already tell that the position predates the restore.
    await storage.changes(given, 1);
    const maxLagEntries = Number.MAX_SAFE_INTEGER;
    const at = await replicator.read("ONE", { after, maxLagEntries });
    if (after.index > at.index) throw beyondTheLog(after.index, at.index);
  }

  #checkTimeout(timeoutMs: number | undefined): void {
    if (timeoutMs === undefined || (timeoutMs > 0 && timeoutMs <= this.limits.timeoutMsMax)) return;
    throw new ReplicationError(
      "INVALID",
      `timeout: must be above 0 and at most ${this.limits.timeoutMsMax} ms`,
      {
        field: "timeout",
      },
    );
  }
}

/**
 * Detects a reused request id by comparing operation kinds and ids with the cached result. The
 * state machine does this itself, but not for requests applied before format level 2.
 * @throws ReplicationError `KEY_REUSED`
 */
function checkSameRequest(operations: readonly Operation[], result: JsonValue): void {
  const done = result as unknown as readonly OperationResult[];
  const isSame =
    done.length === operations.length &&
    operations.every(
      (one, at) => one.op === done[at]?.op && (!("id" in one) || one.id === done[at]?.id),
    );
  if (!isSame) throw new ReplicationError(KEY_REUSED.code, KEY_REUSED.message);
}

function beyondTheLog(after: number, last: number): ReplicationError {
  return new ReplicationError("LAGGING", `after: ${after} is beyond the end of the log, ${last}`, {
    field: "after",
    retryAfterMs: 1000,
    hint: "it may be from another cluster or from before a restore: reload the data and resume from the bookmark of that read",
  });
}

function hasConflicts(storage: ServiceStorage): storage is ServiceStorage & ConflictReads {
  return storage.conflicts !== undefined;
}
