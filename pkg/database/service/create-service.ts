import type { VerifyReport } from "../../admin/admin-api.ts";
import { type AdminServiceDeps, NodeAdminService } from "../../admin/admin-service.ts";
import type { Principal } from "../../admin/auth/principal.ts";
import { invalid } from "../../admin/invalid-field.ts";
import { BudgetQueue, type Release } from "../../admin/memory/budget-queue.ts";
import { byteBudget, type JsonValue, NO_POSITION, type Position } from "../../base/index.ts";
import { parseBookmark, toBookmark } from "../../replication/bookmark.ts";
import { CallQueue, type HoldQueue } from "../../replication/client/call-queue.ts";
import { startCountdown } from "../../replication/client/countdown.ts";
import { FloorGate } from "../../replication/client/floor-gate.ts";
import { IdleStreams } from "../../replication/client/idle-streams.ts";
import {
  type Command,
  READ_LEVELS,
  type ReadLevel,
  type Receipt,
  ReplicationError,
} from "../../replication/index.ts";
import type { AdminAction } from "../../replication/requests.ts";
import { UNDER_ENTITY_LOCKS } from "../../replication/write-routing.ts";
import type { Random } from "../../runtime/index.ts";
import { KEY_REUSED } from "../../state-machine/idempotency-cache.ts";
import { CLAIM_MARKER } from "../../storage/apply/claim-marker.ts";
import { LEVEL_FLOOR } from "../../storage/apply/format-level.ts";
import { edgeKey, nodeKey } from "../../storage/graph/command-keys.ts";
import { CommandSizeError } from "../../storage/graph/command-size-error.ts";
import {
  encodePackedOperations,
  encodeValidated,
  type Form,
} from "../../storage/graph/commands.ts";
import { type CreationBatch, encodeCreations } from "../../storage/graph/creation-batch.ts";
import { mayHaveFloats } from "../../storage/graph/packed-operations.ts";
import { readAtBookmark } from "../../storage/graph/queries.ts";
import { validateOperations } from "../../storage/graph/validate.ts";
import type {
  ConflictReads,
  EdgeQuery,
  NodeQuery,
  Operation,
  OperationResult,
  RowCommand,
} from "../../storage/index.ts";
import { encodeRows } from "../../storage/tables/row-command.ts";
import type { TransactionManager } from "../txn/index.ts";
import { auditSignals } from "./audit-signals.ts";
import { ChangeFeed } from "./change-feed.ts";
import { checkChangeMemory, checkChangeSize } from "./change-size.ts";
import { conflictActions } from "./conflict-actions.ts";
import { ConflictMetrics } from "./conflict-metrics.ts";
import { ConflictStatements } from "./conflict-statements.ts";
import { type KeptTypes, KeptTypesMark } from "./kept-types-mark.ts";
import { normalizeOperations } from "./normalize-operations.ts";
import { refusingArchived, toRequestId } from "./request-id.ts";
import type {
  AdminActions,
  ChangesRequest,
  ReadOptions,
  ReadResult,
  RowWriteOptions,
  Service,
  WriteOptions,
  WriteResult,
} from "./service.ts";
import type { ServiceStorage } from "./service-storage.ts";
import type { ChangeEncoding } from "./shared-batches.ts";
import { AuditedUserTransaction } from "./users/audited-transaction.ts";
import { UserDirectory } from "./users/user-directory.ts";
import type {
  UserTransaction,
  UserTransactionDeps,
  UserTransactionOptions,
} from "./users/user-transaction.ts";
import {
  changesMuch,
  countChanges,
  detaches,
  listBytesOf,
  planWrite,
  type SizedCommand,
} from "./write-memory.ts";

export interface ServiceDeps extends AdminServiceDeps {
  readonly storage: ServiceStorage;
  readonly random: Random;
  /** Makes writes wait for the locks of transactions. Without it, they pass those locks. */
  readonly transactions?: Pick<TransactionManager, "write" | "registry"> | undefined;
  /** The default read consistency level. */
  readonly readLevel?: ReadLevel | undefined;
}

type GraphCommand = Command & SizedCommand;

/** Creates the service of one node. It does not take ownership of its dependencies. */
export function createService(deps: ServiceDeps): Service & Pick<NodeAdminService, "observeWrite"> {
  return new NodeService(deps);
}

class NodeService extends NodeAdminService implements Service {
  readonly #deps: ServiceDeps;
  readonly #largeCommands: BudgetQueue;
  readonly #calls: CallQueue;
  readonly #keptTypes = new KeptTypesMark();
  readonly #users: UserDirectory;
  #guard: Parameters<Service["guardWrites"]>[0] | undefined;
  readonly #feed: ChangeFeed;
  readonly #conflictMetrics: ConflictMetrics | undefined;
  readonly #adminActions: AdminActions;
  readonly conflicts: ConflictStatements;
  readonly #floor: FloorGate;
  readonly #readLevel: ReadLevel;
  /** True in an active-active region with a memory budget. */
  readonly #budgetsHistory: boolean;
  /** The highest level seen in local storage. Levels never decrease, and asking costs a thread hop. */

  constructor(deps: ServiceDeps) {
    const { storage, replicator, timers, metrics } = deps;
    const users = new UserDirectory(deps);
    super(deps, users);
    this.#deps = deps;
    this.#users = users;
    this.#calls = new CallQueue(timers);
    this.#largeCommands = new BudgetQueue(byteBudget(this.limits.largeCommandsBytesMax), timers);
    if (hasConflicts(storage)) this.#conflictMetrics = new ConflictMetrics(storage, metrics);
    this.#readLevel = deps.readLevel ?? "ONE";
    const idle = new IdleStreams(replicator, timers, this.#readLevel);
    this.#feed = new ChangeFeed(storage, timers, this.limits, this.memory?.output, idle);
    this.#adminActions = hasConflicts(storage)
      ? conflictActions(storage, replicator, () => this.#passBarrier())
      : {};
    const regional = hasConflicts(storage) ? storage : undefined;
    this.conflicts = new ConflictStatements({ storage: regional, replicator, service: this });
    this.#budgetsHistory = hasConflicts(storage) && this.memory !== undefined;
    this.#floor = new FloorGate({ ...deps, format: () => storage.format?.() });
    deps.transactions?.registry.onSignal(auditSignals(this.audit));
  }

  bookmark(position: Position): string {
    return toBookmark(position, this.#deps.replicator.timelineOf?.(position));
  }

  async write(operations: unknown, options: WriteOptions = {}): Promise<WriteResult> {
    const receipt = await this.#measureWrite(() => this.#apply(operations, options));
    return {
      results: receipt.result as unknown as readonly OperationResult[],
      receipt,
      bookmark: this.bookmark(receipt),
    };
  }

  guardWrites(guard: Parameters<Service["guardWrites"]>[0]): void {
    this.#guard = guard;
  }

  writeCreations(batch: CreationBatch, options: RowWriteOptions): Promise<Receipt> {
    const changes = { entities: batch.length, storedEntities: 0, fields: batch.fields };
    const command = this.#budgetsHistory ? { ...batch, changes } : batch;
    return this.#measureWrite(() => this.#replicateAtFloor(command, options, options.claim));
  }

  writeRows(command: RowCommand, options: RowWriteOptions = {}): Promise<Receipt> {
    return this.#measureWrite(async () =>
      this.#replicateAtFloor(encodeRows(command), options, options.claim),
    );
  }

  beginUsers(actor: Principal | undefined, options: UserTransactionOptions = {}): UserTransaction {
    const deps: UserTransactionDeps = {
      directory: this.#users,
      authenticator: this.authenticator,
      random: this.#deps.random,
      findRequest: refusingArchived(
        async (id) => this.#deps.storage.findRequest?.(id),
        this.#deps.clock,
      ),
      writeNote: (text, requestId) =>
        this.#apply([{ op: "note", text }, CLAIM_MARKER], {
          requestId,
          timeoutMs: options.timeoutMs,
          term: options.term,
          isQuery: true,
        }),
      replicate: (command, given) =>
        this.#measureWrite(() => this.#replicateAtFloor(command, given, undefined)),
    };
    return new AuditedUserTransaction({ ...deps, audit: this.audit }, actor, options);
  }

  watchUsers(): void {
    this.#users.watch();
  }

  async #measureWrite(write: () => Promise<Receipt>): Promise<Receipt> {
    const startedMs = this.writeMetrics.now();
    try {
      const receipt = await write();
      this.writeMetrics.acknowledged(startedMs, receipt.replayed);
      this.#feed.notify(receipt.index);
      return receipt;
    } catch (error) {
      // The transaction layer retries a commit that the leader did not admit.
      const isRetried = error instanceof ReplicationError && error.details.verdict !== undefined;
      if (!isRetried) this.writeMetrics.failed(error);
      throw error;
    }
  }

  getNode(id: string, options?: ReadOptions) {
    return this.#read({ key: nodeKey(id), ...options }, (at, charsMax) =>
      this.#deps.storage.getNode(id, at, charsMax),
    );
  }

  getEdge(id: string, options?: ReadOptions) {
    return this.#read({ key: edgeKey(id), ...options }, (at, charsMax) =>
      this.#deps.storage.getEdge(id, at, charsMax),
    );
  }

  findNodes(query: NodeQuery, options?: ReadOptions) {
    return this.#read(options, (at, charsMax) =>
      this.#deps.storage.findNodes({ charsMax, ...query }, at),
    );
  }

  findEdges(query: EdgeQuery, options?: ReadOptions) {
    return this.#read(options, (at, charsMax) =>
      this.#deps.storage.findEdges({ charsMax, ...query }, at),
    );
  }

  counts(options?: ReadOptions) {
    return this.#read(options, (at) => this.#deps.storage.counts(at));
  }

  indexes(options?: ReadOptions) {
    return this.#read(options, (at) => this.#deps.storage.indexes(at));
  }

  async changes(request: ChangesRequest) {
    await this.#awaitPosition(request);
    return this.#feed.open(request);
  }

  async encodedChanges(request: ChangesRequest, encoding: ChangeEncoding) {
    await this.#awaitPosition(request);
    return this.#feed.openEncoded(request, encoding);
  }

  protected override async refreshStorageMetrics(): Promise<void> {
    await this.#conflictMetrics?.count();
  }

  protected override async countRecords(): Promise<number> {
    const { nodes, edges } = await this.#deps.storage.counts(NO_POSITION);
    return nodes + edges;
  }

  protected override async verifyStorage(read: Int32Array): Promise<Omit<VerifyReport, "result">> {
    const { storage, logger } = this.#deps;
    if (!storage.recomputeDigest) {
      throw new ReplicationError("CONFLICT", "this storage cannot recompute its digest");
    }
    const [recomputed, { position, shards }] = await (storage.digestsOfSnapshot?.(read) ??
      Promise.all([storage.recomputeDigest(read), storage.digest()]));
    if (recomputed.position.index !== position.index) {
      // An application's asynchronous wrapper can let a write in between the two calls.
      if (storage.content?.check !== undefined) return super.verifyStorage(read);
      const details = { retryAfterMs: 1000, hint: "retry when there are fewer writes" };
      throw new ReplicationError("CONFLICT", "a write interrupted the verification", details);
    }
    const differing = shards.flatMap((sum, at) => (sum === recomputed.shards[at] ? [] : [at]));
    if (differing.length > 0) {
      const fields = { index: position.index, shards: differing.length };
      logger.log("error", "verify_mismatch", "Stored data does not match its digest", fields);
    }
    return { equal: differing.length === 0, position, shards: shards.length, differing };
  }

  override async administer(
    action: AdminAction,
    args: { readonly [name: string]: JsonValue },
  ): Promise<JsonValue> {
    const run = this.#adminActions[action];
    return run ? run(args) : super.administer(action, args);
  }

  override close(): void {
    super.close();
    this.#users.close();
    this.#feed.close();
  }

  async #apply(operations: unknown, options: WriteOptions): Promise<Receipt> {
    this.#checkTimeout(options.timeoutMs);
    const left = startCountdown(options, this.#deps.clock);
    const valid = validateOperations(normalizeOperations(operations), LEVEL_FLOOR);
    const requestId = toRequestId(options.requestId);
    // Fast path: one plain operation needs no asynchronous check.
    const isSingle = valid.length === 1 && !(this.#budgetsHistory && valid.some(detaches));
    const knowsLevel = this.#floor.isOpen && !this.#keptTypes.needsLevel(options);
    const isSimple = knowsLevel && isSingle && !options.omitsResults && !mayHaveFloats(valid);
    const prepared = isSimple
      ? withId(
          encodeValidated(valid, this.#formOf(options), this.#keptTypes.of(options)),
          requestId,
        )
      : this.#prepare(valid, requestId, options);
    const receipt = await (options.isOrdered && !options.signal?.aborted
      ? this.#calls.send(prepared, options, (command, hold) =>
          this.#submit(valid, command, left?.() ?? options, hold),
        )
      : this.#submit(valid, await prepared, left?.() ?? options));
    const mayBeBatch = options.omitsResults && requestId === undefined;
    if (receipt.replayed && !options.isQuery && !mayBeBatch)
      checkSameRequest(valid, receipt.result);
    return receipt;
  }

  async #prepare(
    valid: readonly Operation[],
    requestId: Command["requestId"],
    options: WriteOptions,
  ): Promise<GraphCommand> {
    await this.#floor.pass(options);
    const { storage, timers } = this.#deps;
    if (this.#keptTypes.needsLevel(options)) this.#keptTypes.observe(await storage.format?.());
    await checkChangeSize(valid, storage, timers);
    const isSeveral = valid.length > 1;
    const storedBytes =
      this.memory && isSeveral ? await checkChangeMemory(valid, storage, timers, this.memory) : 0;
    const command = encode(
      valid,
      this.#formOf(options),
      this.#keptTypes.of(options),
      requestId,
      options,
    );
    const changes =
      this.#budgetsHistory && (isSeveral || valid.some(detaches))
        ? await countChanges(valid, storage, timers)
        : undefined;
    return storedBytes > 0 || changes ? { ...command, storedBytes, changes } : command;
  }

  /** A region must tell a query's preconditions from a client's, also without a request id. */
  #formOf({ requestId, isQuery }: WriteOptions): Form {
    if (isQuery && (requestId !== undefined || hasConflicts(this.#deps.storage))) return "query";
    return requestId === undefined ? "plain" : "canonical";
  }

  #submit(
    operations: readonly Operation[],
    command: GraphCommand,
    options: WriteOptions,
    hold?: HoldQueue,
  ): Promise<Receipt> {
    const guarded = this.#guard?.(operations);
    if (guarded) return guarded.then(() => this.#submit(operations, command, options));
    const { transactions } = this.#deps;
    const isCommit = options.isQuery && options.client === undefined;
    if (isCommit || transactions === undefined)
      return this.#replicate(command, options, options.claim, hold);
    // An attempt after a lock wait no longer has its turn in the queue.
    let hasTurn = true;
    const propose = (claim: JsonValue | undefined) =>
      this.#replicate(command, options, claim, hasTurn ? hold : undefined);
    const receipt = transactions.write(operations, propose, options);
    hasTurn = false;
    return receipt;
  }

  #replicateAtFloor(command: GraphCommand, options: WriteOptions, claim: JsonValue | undefined) {
    const replicate = () => this.#replicate(command, options, claim);
    return this.#floor.isOpen ? replicate() : this.#floor.pass(options).then(replicate);
  }

  async #replicate(
    command: GraphCommand,
    options: WriteOptions,
    claim: JsonValue | undefined,
    hold?: HoldQueue,
  ): Promise<Receipt> {
    const { durability, signal, term } = options;
    let { timeoutMs } = options;
    this.#checkTimeout(timeoutMs);
    const bytes = listBytesOf(command);
    const { memory } = this;
    const isLarge = bytes >= this.limits.largeCommandBytes;
    const needed =
      memory && (isLarge || changesMuch(command))
        ? planWrite(command, this.#budgetsHistory, memory.plan)
        : undefined;
    this.admission.enter(bytes);
    let release = () => {};
    let passTurn: (() => void) | undefined;
    const apply = (): Promise<Receipt> => {
      passTurn?.();
      const routing = typeof claim === "object" ? UNDER_ENTITY_LOCKS : undefined;
      const write = { timeoutMs, durability, signal, term, claim, routing };
      return this.#deps.replicator.apply(command, write);
    };
    try {
      if (!isLarge && needed === undefined) return await apply();
      passTurn = hold?.();
      const left = startCountdown(options, this.#deps.clock);
      if (isLarge) release = await this.#admitLarge(bytes, options);
      timeoutMs = left?.().timeoutMs;
      return await (needed && memory ? memory.commit(needed, apply) : apply());
    } finally {
      passTurn?.();
      release();
      this.admission.leave(bytes);
    }
  }

  /** Without this limit, large commands would starve small ones and exceed their own timeouts. */
  async #admitLarge(bytes: number, options: WriteOptions): Promise<Release> {
    const release = await this.#largeCommands.acquire(bytes, options);
    if (release !== undefined) return release;
    throw new ReplicationError(
      "OVERLOADED",
      "the write was not applied: it timed out waiting for memory held by other large writes",
      { retryAfterMs: 1000, hint: "send smaller writes, or raise the timeout: ?timeout=60s" },
    );
  }

  /** Waits until the storage satisfies the node's read level. */
  #passBarrier(signal?: AbortSignal): Promise<unknown> {
    return this.counts({ signal });
  }

  async #read<T>(
    options: ReadOptions & { readonly key?: string } = {},
    read: (at: Position, charsMax?: number) => Promise<T>,
  ): Promise<ReadResult<T>> {
    const level = options.level ?? this.#readLevel;
    if (!READ_LEVELS.includes(level)) {
      throw invalid(
        "consistency",
        "unknown read level",
        `the levels are ${READ_LEVELS.join(", ")}`,
      );
    }
    const after = options.after === undefined ? undefined : parseBookmark(options.after);
    this.#checkTimeout(options.timeoutMs);
    this.admission.enter(0);
    try {
      const { key, maxLagEntries, timeoutMs, signal } = options;
      const run = (at: Position): Promise<T> =>
        this.memory?.output.read((charsMax) => read(at, charsMax), signal) ?? read(at);
      const seesOwnWrites = options.level === undefined;
      const wanted = { key, after, maxLagEntries, timeoutMs, signal, seesOwnWrites };
      const at = await readAtBookmark(this.#deps.replicator, this.#deps.storage, level, wanted);
      try {
        return { value: await run(at), bookmark: this.bookmark(at) };
      } catch (error) {
        const isLagging = error instanceof ReplicationError && error.code === "LAGGING";
        if (!isLagging || level !== "ONE" || after !== undefined) throw error;
        // On a full disk, the applied index lags behind the commit index. Read level `ONE` allows
        // stale reads, so serve the read from the applied state.
        const applied = await this.#deps.storage.getWALPosition();
        return { value: await run(NO_POSITION), bookmark: this.bookmark(applied) };
      }
    } finally {
      this.admission.leave(0);
    }
  }

  /**
   * Waits until the resume position of a change stream is applied locally, in case this node lags.
   * A position that is never reached comes from a different log, for example from before a restore,
   * and streaming from it would silently skip new writes.
   * @throws ReplicationError `LAGGING`
   */
  async #awaitPosition({ after: given, follow, signal }: ChangesRequest): Promise<void> {
    // A stream that ends claims to have delivered every change.
    if (!follow) await this.#passBarrier(signal);
    const { storage, replicator } = this.#deps;
    const after = typeof given === "number" ? { ...NO_POSITION, index: given } : given;
    const hasTimeline = "timeline" in after;
    if (!hasTimeline && after.index <= (await storage.getWALPosition()).index) return;
    // Fail fast: this read throws if storage knows that the position predates a restore from
    // backup.
    await storage.changes(given, 1, 0).catch(ignoreTooLarge);
    const maxLagEntries = Number.MAX_SAFE_INTEGER;
    const at = await replicator.read("ONE", { after, maxLagEntries }).catch(rethrowAsCompacted);
    if (after.index > at.index) throw beyondTheLog(after.index, at.index);
  }

  #checkTimeout(timeoutMs: number | undefined): void {
    if (timeoutMs === undefined || (timeoutMs > 0 && timeoutMs <= this.limits.timeoutMsMax)) return;
    throw invalid("timeout", `must be above 0 and at most ${this.limits.timeoutMsMax} ms`);
  }
}

/**
 * Detects a request id that was reused for a different request, by comparing operation kinds and
 * ids with the cached result. The state machine does this itself, except for requests that were
 * applied at format level 1, the oldest version of its rules.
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

function ignoreTooLarge(error: unknown): void {
  if (!(error instanceof ReplicationError) || error.code !== "TOO_LARGE") throw error;
}

/** A change stream reports a bookmark of another history like one that is no longer retained. */
function rethrowAsCompacted(error: unknown): never {
  if (!(error instanceof ReplicationError) || error.code !== "INVALID") throw error;
  const hint = "read the whole graph again and resume from that read's bookmark";
  throw new ReplicationError("COMPACTED", error.message, { field: "after", hint });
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

function encode(
  valid: readonly Operation[],
  form: Form,
  kept: KeptTypes | undefined,
  requestId: Command["requestId"],
  options: WriteOptions,
): GraphCommand {
  const toBatch = () => (requestId === undefined ? encodeCreations(valid) : undefined);
  const batch = options.omitsResults && toBatch();
  if (batch) return batch;
  try {
    const list =
      (mayHaveFloats(valid) && encodePackedOperations(valid, form, kept)) ||
      encodeValidated(valid, form, kept);
    return withId(list, requestId);
  } catch (error) {
    // A query's first write to an empty store arrives as a list, which may not fit in a command.
    const compact = error instanceof CommandSizeError && options.isQuery && toBatch();
    if (compact) return compact;
    throw error;
  }
}

function withId({ type, data }: Command, requestId: Command["requestId"]): Command {
  return { type, data, requestId };
}
