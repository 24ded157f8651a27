import {
  type JsonObject,
  type JsonValue,
  type LogIndex,
  NO_POSITION,
  type Position,
} from "../../../base/index.ts";
import { GENERATED_PREFIX } from "../../../replication/attempt.ts";
import {
  type ReadLevel,
  type ReadOptions,
  type Receipt,
  ReplicationError,
} from "../../../replication/index.ts";
import type { Random, Timers } from "../../../runtime/index.ts";
import { CLAIM_MARKER } from "../../../storage/apply/claim-marker.ts";
import type { CreationBatch } from "../../../storage/graph/creation-batch.ts";
import { mayHaveFloats } from "../../../storage/graph/packed-operations.ts";
import type { Operation } from "../../../storage/index.ts";
import {
  type FindRequest,
  type PendingResolution,
  refusingArchived,
  rolesOf,
  type Service,
  type UserRequest,
} from "../../service/index.ts";
import type { Execution, Transaction, TransactionManager } from "../../txn/index.ts";
import {
  type CachedResult,
  encodeNote,
  statementFingerprint,
  toBatch,
  toCachedResult,
} from "./cached-results.ts";
import { commitResolution, mixedResolution, prepareResolution } from "./conflict-resolution.ts";
import { ConstraintBuilds } from "./constraint-builds.ts";
import type { DatabaseHost, ServerInfo } from "./databases.ts";
import { QueryError } from "./error.ts";
import { execute, toBatchFailure } from "./execution.ts";
import { IdempotentRequest, reconcileDuplicate, type WriteNote } from "./idempotent-request.ts";
import type { InlineRunner } from "./inline/inline-runner.ts";
import { InlineTransaction } from "./inline/inline-transaction.ts";
import type { KnownHistory } from "./known-history.ts";
import { explainRefusal } from "./operation-refusals.ts";
import { afterCommit } from "./outcome.ts";
import {
  type Batch,
  type BatchFailure,
  type Changes,
  type Delegated,
  type Intent,
  NO_SUMMARY,
  type QueryHost,
  type RowFormat,
  type Started,
  type StatementContext,
  type StatementHost,
  type StatementText,
  type Summary,
  type TransactionStart,
  type WriteMode,
} from "./protocol.ts";
import type {
  CommittedResult,
  QueryResult,
  QueryTransaction,
  TransactionOptions,
} from "./query-transaction.ts";
import {
  batchesUnfinished,
  hasEnded,
  notTerminated,
  outdated,
  resultNotCached,
  TERMINATED,
  terminated,
  toQueryError,
  violationBehind,
} from "./refusals.ts";
import type { RelationshipLoad } from "./relationship-load.ts";
import { ClientRows } from "./row-batches.ts";
import { settled } from "./settled.ts";
import type { StatementContexts } from "./statement-contexts.ts";
import { denialOf, type LifetimeDeps, TransactionLifetime } from "./transaction-lifetime.ts";
import { mixedTransaction, UserChanges } from "./user-changes.ts";

export interface QueriesParts extends LifetimeDeps {
  readonly host: QueryHost;
  /** Present if the host is on other threads. */
  readonly inline?: InlineRunner | undefined;
  readonly transactions: Pick<TransactionManager, "openSession" | "registry">;
  /** The consistency level of transactions that name none. */
  readonly readLevel: ReadLevel;
  /** The replicator's default timeout of a write. */
  readonly commitTimeoutMs?: number | undefined;
  readonly isMultiRegion: boolean;
  /** A primary of a pair may answer at the level `LEADER` after it has been replaced. */
  readonly isPair?: boolean | undefined;
  readonly isLeader: () => boolean;
  /** The read barrier at BEGIN, which also checks the bookmark. */
  readonly read: (level: ReadLevel, options: ReadOptions) => Promise<Position>;
  /** Whether that barrier may be left to the first statement, and replace its own. */
  readonly defersBegin?: boolean | undefined;
  /** Makes everything up to the position readable for the host. This node must have applied it. */
  readonly committed: (at: Position) => Promise<Position>;
  /** Replicates the operations as one atomic command. */
  readonly write: (writes: Writes, options: CommitOptions) => Promise<Receipt>;
  readonly findRequest: FindRequest;
  /** Audits a write that the role of its client does not allow. */
  onWriteDenied?(options: TransactionOptions): void;
  readonly beginUsers: Service["beginUsers"];
  readonly conflicts: Service["conflicts"];
  readonly onClose?: (() => void) | undefined;
  readonly timers: Timers;
  readonly random: Random;
}

type Writes = readonly Operation[] | CreationBatch;

interface CommitOptions
  extends Pick<TransactionOptions, "timeoutMs" | "signal" | "durability" | "term"> {
  readonly requestId?: string | undefined;
  readonly claim?: JsonValue | undefined;
}

export interface SharedState {
  readonly contexts: StatementContexts;
  readonly history: KnownHistory;
  readonly load: RelationshipLoad;
  beginBarrier(options: TransactionOptions): Promise<Position>;
  listHosts(): Promise<readonly DatabaseHost[]>;
}

export interface TransactionRequest {
  readonly id: number;
  readonly options: TransactionOptions;
  /** Autocommit: it is opened for `runAlone`. Only there may a statement commit in batches. */
  readonly isStatement: boolean;
  /** That of the read barrier at BEGIN; undefined if the transaction has yet to pass it. */
  readonly position: Position | undefined;
  /** Present if its short statements may run on the calling thread. */
  readonly inline: InlineRunner | undefined;
  onEnd(): void;
}

interface Statement extends Pick<CachedResult, "fingerprint" | "columns" | "type" | "format"> {
  readonly rows: ClientRows;
}

/** A commit with more operations gets a longer default timeout. */
const LARGE_COMMIT = 1_000;
/** The same if the operations have vectors, each of which costs as much as many operations. */
const LARGE_VECTOR_COMMIT = 50;
const LARGE_COMMIT_MS = 60_000;
/** Characters or bytes of one statement's rows that are kept for the idempotency cache. */
const KEPT_MAX = 32_768;

/**
 * The client's half of a Cypher transaction. Statements run in the host; this half passes their locks
 * and write sets to the transaction layer. After a conflict it replays all statements, and fails only
 * if records that the client has received would differ.
 */
export class OpenTransaction implements QueryTransaction {
  readonly #deps: QueriesParts;
  readonly #shared: SharedState;
  readonly #own: TransactionRequest;
  readonly #host: StatementHost;
  readonly #lifetime: TransactionLifetime;
  readonly #startedMs: number;
  readonly #request: IdempotentRequest | undefined;
  readonly #statements: Statement[] = [];
  readonly #openResults = new Set<Statement>();
  /** Set if the user may run only user commands. */
  readonly #denial: ReplicationError | undefined;
  #userChanges: UserChanges | undefined;
  /** The transaction's only write, if it resolves a conflict. */
  #resolution: PendingResolution | undefined;
  #transaction: Transaction;
  #isInHost = false;
  /** The bookmark: a position that covers its reads and commits. */
  #position: Position;
  /** The position of the latest read barrier. */
  #required: Position;
  /** The barrier of BEGIN was deferred, and has not been passed. */
  #owesBarrier: boolean;
  /** Whether the latest read barrier covered the leader's state. */
  #hasLeaderState: boolean;
  /** The text of its only statement so far, if that may be part of a `RelationshipLoad`. */
  #loadText: string | undefined;
  #hasWrites = false;
  #batchesCommitted = 0;
  /** Whether a commit has failed without proof that it had no effect. */
  #mayHaveCommitted = false;
  /** True from a commit's proposal until its outcome has been recorded. */
  #isProposing = false;
  #isCommitted = false;
  /** Set when the transaction ends; resolves when its locks are free. */
  #closing: Promise<void> | undefined;
  /** Why it was stopped, if not by its client. */
  #stopped: QueryError | undefined;
  /** Fails the call in progress, without waiting for the host. */
  #interrupt: ((error: QueryError) => void) | undefined;

  constructor(deps: QueriesParts, shared: SharedState, own: TransactionRequest) {
    const { clock, findRequest } = deps;
    const { options, position, inline } = own;
    this.#shared = shared;
    this.#own = own;
    this.#host = inline
      ? new InlineTransaction(deps, inline, () => this.#oldestLike(this.#required))
      : deps.host;
    this.#deps = deps;
    this.#position = position ?? NO_POSITION;
    this.#required = this.#position;
    this.#owesBarrier = position === undefined;
    this.#denial = denialOf(options);
    this.#hasLeaderState = this.#coversLeader(options.level ?? deps.readLevel);
    this.#startedMs = clock.wallMs();
    // The idempotency cache must not answer a user who may not query.
    if (options.requestId !== undefined && this.#denial === undefined)
      this.#request = new IdempotentRequest(
        options.requestId,
        refusingArchived(findRequest, clock),
      );
    this.#lifetime = new TransactionLifetime(deps, options, (why) => this.#stop(why));
    this.#transaction = this.#lifetime.session.begin();
    if (!own.isStatement) this.#lifetime.idle(false);
  }

  get expiresMs(): number {
    return this.#lifetime.expiresMs;
  }

  run(text: string, parameters: JsonObject, format: RowFormat): Promise<QueryResult> {
    return this.#call(() => this.#run({ text, parameters, format }, false));
  }

  /** Runs its only statement, and commits before the first record is returned. */
  runAlone(text: string, parameters: JsonObject, format: RowFormat): Promise<CommittedResult> {
    return this.#call(async () => {
      const result = await this.#run({ text, parameters, format }, true);
      const withOutcome = (error: unknown) => this.#withOutcome(error);
      return Object.assign(result, { bookmark: this.#position, withOutcome });
    });
  }

  commit(): Promise<Position> {
    return this.#call(async () => {
      const request = this.#request;
      if (this.#owesBarrier) await this.#barrier(this.#deps.readLevel);
      if (this.#userChanges?.isUsed) await this.#commitUsers();
      else if (this.#resolution) await this.#commitResolution(this.#resolution);
      else if (!request?.isCached && (this.#hasWrites || request?.appliedAt !== undefined)) {
        this.#lifetime.startStatement("COMMIT");
        await this.#commit(settled(await this.#host.changes(this.#own.id)), false);
      }
      this.#lifetime.session.endStatement(false);
      this.#interrupt = undefined;
      await this.rollback();
      return this.#position;
    });
  }

  rollback(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    const { id, options, onEnd } = this.#own;
    // Closing the session cancels it, which must find the transaction ended.
    this.#closing = Promise.resolve();
    this.#closing = this.#lifetime.close();
    if (this.#isInHost) this.#host.end(id);
    if (!this.#isProposing) this.#interrupt?.(terminated());
    onEnd();
    options.onEnd?.();
    return this.#closing;
  }

  /** A commit in flight cannot be stopped, and must report its true outcome. */
  #stop(why: QueryError): void {
    if (this.#closing !== undefined) return;
    this.#stopped ??= why;
    if (!this.#isProposing) void this.rollback();
  }

  /** Runs a request of the client. A failure is reported only when the locks are free. */
  async #call<T>(call: () => Promise<T>): Promise<T> {
    if (this.#closing !== undefined) throw this.#withOutcome(this.#stopped ?? hasEnded());
    this.#lifetime.session.resume();
    try {
      return await new Promise<T>((resolve, reject) => {
        this.#interrupt = reject;
        call().then(resolve, reject);
      });
    } catch (thrown) {
      await this.rollback();
      const error = toQueryError(thrown);
      const { options } = this.#own;
      if (
        options.readOnly === "role" &&
        Object(error).code === "Neo.ClientError.Statement.AccessMode"
      )
        this.#deps.onWriteDenied?.(options);
      const isStopped = error instanceof QueryError && error.code === TERMINATED;
      throw this.#withOutcome((isStopped && this.#stopped) || error);
    } finally {
      this.#interrupt = undefined;
      this.#isProposing = false;
      this.#lifetime.idle(this.#openResults.size > 0);
    }
  }

  #withOutcome(error: unknown): unknown {
    if (this.#isCommitted) return afterCommit(error, "applied", "What it wrote");
    if (this.#batchesCommitted > 0) {
      const batches = this.#batchesCommitted === 1 ? "batch" : `${this.#batchesCommitted} batches`;
      return afterCommit(error, "partial", `What its first ${batches} wrote`);
    }
    // The failure of a repeated request says nothing about its first execution.
    const isRepeated = this.#request?.appliedAt !== undefined && !this.#request.isCached;
    const isMisleading = isRepeated && error instanceof QueryError && !error.hasWritten;
    return isMisleading ? resultNotCached() : error;
  }

  #checkOpen(): void {
    if (this.#closing !== undefined || this.#stopped !== undefined) throw terminated();
  }

  async #run(given: StatementText, isAutocommit: boolean): Promise<QueryResult> {
    const [host, { id }] = [this.#host, this.#own];
    const number = this.#statements.length;
    const before = this.#statements.at(-1)?.fingerprint ?? 0;
    const fingerprint = this.#request
      ? statementFingerprint(given.text, given.parameters, before)
      : 0;
    this.#lifetime.startStatement(given.text);
    // In a region, a write can also resolve conflicts.
    const isPlain = !this.#request && !this.#own.options.serializable && !this.#deps.isMultiRegion;
    this.#loadText = number === 0 && isPlain ? given.text : undefined;
    await this.#passBarrier();
    const started = await this.#start(given, fingerprint);
    if (started === undefined) return this.#cachedResult(given.format, fingerprint, isAutocommit);
    if ("userRequest" in started) return this.#changeUsers(started.userRequest, isAutocommit);
    const { columns, type, first } = started;
    if (type !== "r" && this.#userChanges?.isUsed) throw mixedTransaction();
    if (type !== "r" && this.#resolution) throw mixedResolution();
    if (isAutocommit && this.#resolution) await this.#commitResolution(this.#resolution);
    const next = async () => settled(await host.fetch(id, number));
    const rows = new ClientRows(first, next, this.#request ? KEPT_MAX : 0);
    const statement = { fingerprint, columns, type, format: given.format, rows };
    this.#statements.push(statement);
    this.#hasWrites ||= type !== "r";
    if (type !== "r") await (isAutocommit ? this.#autocommit(started) : this.#lock(started));
    if (type !== "r" || first.summary !== undefined) this.#lifetime.session.endStatement(false);
    if (started.terminated?.length) await this.#terminateOthers(started.terminated);
    this.#deps.inline?.candidates.learn(given.text, type);
    const discard = async () => settled(await host.discard(id, number)).summary as Summary;
    return this.#resultOf(statement, discard, isAutocommit);
  }

  #users(): UserChanges {
    this.#userChanges ??= new UserChanges(this.#deps.beginUsers, this.#own.options);
    return this.#userChanges;
  }

  async #changeUsers(request: UserRequest, isAutocommit: boolean): Promise<QueryResult> {
    if (this.#hasWrites) throw mixedTransaction();
    if (this.#resolution) throw mixedResolution();
    const result = await this.#users().run(request);
    if (isAutocommit) await this.#commitUsers();
    this.#lifetime.session.endStatement(false);
    if (isAutocommit) void this.rollback();
    return result;
  }

  async #commitUsers(): Promise<void> {
    this.#checkOpen();
    this.#isProposing = true;
    const position = await this.#users().commit();
    if (position !== undefined) this.#advanceTo(position);
  }

  async #commitResolution(resolution: PendingResolution): Promise<void> {
    this.#checkOpen();
    this.#isProposing = true;
    this.#advanceTo(await commitResolution(resolution, this.#own.options));
    this.#isCommitted = true;
  }

  /** The read barrier of a statement. In autocommit it is that of BEGIN, which came just before. */
  async #passBarrier(): Promise<void> {
    const { readLevel, committed } = this.#deps;
    const { options, isStatement, inline } = this.#own;
    const { serializable, readOnly, level = readLevel } = options;
    if (isStatement && inline !== undefined) return;
    if (isStatement) await committed(this.#oldestLike(this.#position));
    else if (serializable && this.#isInHost) return;
    else await this.#barrier(level);
    // A later write can change neither a fixed snapshot nor the result of the request's lookup.
    const isDecisive = serializable || this.#request !== undefined;
    if (isDecisive && !isStatement && !readOnly && !this.#isInHost) await this.#seeLeaderState();
  }

  async #barrier(level: ReadLevel): Promise<void> {
    const { options, inline } = this.#own;
    this.#required = await (this.#owesBarrier
      ? this.#shared.beginBarrier(options)
      : this.#lifetime.session.readPosition(level, options.level === undefined));
    this.#owesBarrier = false;
    if (inline === undefined) await this.#deps.committed(this.#oldestLike(this.#required));
    this.#advanceTo(this.#required);
    this.#hasLeaderState = this.#coversLeader(level);
  }

  #oldestLike(position: Position): Position {
    return this.#shared.load.oldestLike(this.#loadText, position);
  }

  #toExecution({ snapshot, locks }: Intent, commit?: Execution["commit"]): Execution {
    const { index } = this.#shared.load.newestLike(this.#loadText, snapshot);
    return { snapshot: index, locks, commit };
  }

  #coversLeader(level: ReadLevel): boolean {
    return (level !== "ONE" && level !== "LOCAL_ONE") || this.#deps.isLeader();
  }

  async #seeLeaderState(): Promise<void> {
    if (!this.#hasLeaderState) await this.#barrier("LEADER");
  }

  #advanceTo({ index, term }: Position): void {
    if (index >= this.#position.index) this.#position = { index, term };
  }

  /**
   * Sends a statement to the host, again if it asks for something that only this thread can get.
   * @returns undefined if the idempotency cache has the result
   */
  async #start(
    given: StatementText,
    fingerprint: number,
  ): Promise<Started | Delegated | undefined> {
    const [host, { id }, { transactions }] = [this.#host, this.#own, this.#deps];
    const statement = this.#shared.contexts.statementOf(given);
    const mode: WriteMode = { isMultiRegion: this.#deps.isMultiRegion, isFinal: !this.#request };
    const fetched: { -readonly [name in keyof StatementContext]?: StatementContext[name] } = {};
    let resolution: PendingResolution | undefined;
    for (;;) {
      if (this.#request && this.#statements.length === 0) await this.#request.lookUp(fingerprint);
      if (this.#request?.isCached) return undefined;
      if (this.#request?.isUnfinished) {
        if (this.#hasLeaderState) throw batchesUnfinished();
        await this.#seeLeaderState();
        continue;
      }
      const start = this.#isInHost ? undefined : this.#describeStart();
      this.#checkOpen();
      this.#isInHost = true;
      const writeMode = this.#hasLeaderState ? mode : undefined;
      const begun = settled(await host.run(id, { ...statement, writeMode, ...fetched }, start));
      if (!("needs" in begun)) {
        if ("resolves" in begun && begun.resolves) this.#resolution = resolution;
        return begun;
      }
      if (begun.needs === "access") throw this.#denial;
      if (begun.needs === "users") fetched.users = await this.#users().list();
      else if (begun.needs === "activities")
        fetched.activities = await transactions.registry.list(this.#lifetime.client);
      else if (begun.needs === "server") fetched.server = await this.#serverInfo();
      else if (begun.needs === "conflicts")
        fetched.conflicts = await this.#deps.conflicts.list(this.#lifetime.client);
      else if (begun.needs === "resolution") {
        if (this.#hasWrites || this.#userChanges?.isUsed || this.#resolution)
          throw mixedResolution();
        const { request } = begun;
        resolution = await prepareResolution(this.#deps.conflicts, request, this.#own.options);
        fetched.resolution = { request, changed: resolution.changed };
      } else await this.#seeLeaderState();
    }
  }

  async #serverInfo(): Promise<ServerInfo> {
    const { user, principal } = this.#lifetime.client;
    const roles = principal === undefined ? ["admin"] : rolesOf(principal);
    return { user, roles, hosts: await this.#shared.listHosts() };
  }

  #describeStart(): TransactionStart {
    const { options, isStatement } = this.#own;
    const { readOnly = false, serializable, database } = options;
    const { cancelFlag: cancel } = this.#lifetime.session;
    const isolation = serializable ? "serializable" : "read committed";
    const [startedMs, isRestricted] = [this.#startedMs, this.#denial !== undefined];
    return { readOnly, isRestricted, isStatement, isolation, startedMs, database, cancel };
  }

  async #terminateOthers(ids: readonly string[]): Promise<void> {
    const { registry } = this.#deps.transactions;
    const { client } = this.#lifetime;
    const outcomes = await Promise.all(ids.map((id) => registry.signal(id, "terminate", client)));
    const unavailable = outcomes.find((outcome) => typeof outcome !== "string");
    if (unavailable !== undefined) throw notTerminated(unavailable.reason);
  }

  #cachedResult(format: RowFormat, fingerprint: number, isAutocommit: boolean): QueryResult {
    const request = this.#request as IdempotentRequest;
    const cached = request.cachedResult(this.#statements.length, fingerprint, format);
    const summary = cached.summary ?? NO_SUMMARY;
    const rows = new ClientRows(toBatch(cached), async () => ({ rows: "", ends: [], summary }), 0);
    const statement = { fingerprint, columns: cached.columns, type: cached.type, format, rows };
    this.#statements.push(statement);
    this.#advanceTo({ ...this.#position, index: request.appliedAt as LogIndex });
    this.#isCommitted = isAutocommit;
    this.#lifetime.session.endStatement(false);
    return this.#resultOf(statement, async () => summary, isAutocommit);
  }

  /** In autocommit the transaction ends with the last record. */
  #resultOf(
    statement: Statement,
    discard: () => Promise<Summary>,
    isAutocommit: boolean,
  ): QueryResult {
    const { columns, type, rows } = statement;
    const onLastRow = (): void => {
      this.#openResults.delete(statement);
      if (statement === this.#statements.at(-1)) this.#lifetime.session.endStatement(false);
      this.#interrupt = undefined;
      if (isAutocommit) void this.rollback();
    };
    this.#openResults.add(statement);
    return {
      columns,
      type,
      ready: async () => {
        if (!rows.isReady) await this.#call(() => rows.ready());
      },
      fetch: (rowsMax) =>
        this.#call(async (): Promise<Batch> => {
          const batch = await rows.fetch(rowsMax);
          if (batch.summary !== undefined) onLastRow();
          return batch;
        }),
      discard: () =>
        this.#call(async () => {
          const summary = rows.readySummary ?? (await discard());
          onLastRow();
          return summary;
        }),
    };
  }

  /** Takes the locks of a statement in an explicit transaction. */
  #lock({ intent, isStale, violation }: Started): Promise<void> {
    if (violation !== undefined && !isStale) throw violated(violation);
    return execute(
      this.#transaction,
      async ({ isRetry, cause }) =>
        this.#toExecution(isRetry || isStale ? await this.#replay(false, cause) : intent),
      false,
    );
  }

  async #autocommit({ intent, isBatch }: Started): Promise<void> {
    const [{ host }, { id }] = [this.#deps, this.#own];
    if (isBatch) {
      await this.#underClaim(async () => {
        await this.#commitBatches(intent as Changes);
        await this.#commit(settled(await host.changes(id)), true);
      });
    } else await this.#commit(intent as Changes, true);
    this.#isCommitted = true;
    this.#lifetime.clearDeadline();
  }

  /** QU-31: of all executions of a batched statement under one request id, only one commits. */
  async #underClaim(run: () => Promise<void>): Promise<void> {
    const request = this.#request;
    if (request === undefined) return run();
    const { random, write } = this.#deps;
    const { timeoutMs, term } = this.#own.options;
    const writeNote: WriteNote = async (text, requestId) =>
      (await write([{ op: "note", text }, CLAIM_MARKER], { requestId, timeoutMs, term })).result;
    const endKey = `${GENERATED_PREFIX}${Buffer.from(random.bytes(16)).toString("base64url")}`;
    try {
      await request.claim(this.#statements[0]?.fingerprint ?? 0, endKey, writeNote);
      await run();
    } catch (error) {
      if (this.#batchesCommitted === 0 && !this.#mayHaveCommitted) await request.release(writeNote);
      throw error;
    }
  }

  /** Each batch of `IN TRANSACTIONS` is a transaction, and stays whatever happens to later ones. */
  async #commitBatches(first: Changes): Promise<void> {
    const { host } = this.#deps;
    const { id } = this.#own;
    let batch: Changes | undefined = first;
    const run = async ({ isRetry }: { readonly isRetry: boolean }): Promise<Execution> => {
      if (isRetry && batch !== undefined)
        batch = settled(await host.proceed(id, { kind: "retry" }));
      const writes = batch?.creations ?? batch?.operations ?? [];
      return this.#committing(batch ?? { ...first, locks: {} }, writes, undefined, () => {
        this.#batchesCommitted += 1;
      });
    };
    while (batch !== undefined) {
      let failure: BatchFailure | undefined;
      await execute(this.#transaction, run, true).catch((error: unknown) => {
        failure = toBatchFailure(error);
      });
      this.#isProposing = false;
      await this.#transaction.rollback();
      this.#checkOpen();
      this.#transaction = this.#lifetime.session.begin();
      await this.#lifetime.session.catchUp(this.#oldestLike(this.#position));
      if (batch !== undefined) batch = settled(await host.proceed(id, failure));
    }
  }

  /** Commits the write set. Its records can still be fetched afterwards. */
  async #commit(first: Changes, isAutocommit: boolean): Promise<void> {
    const builds = this.#constraintBuilds();
    let duplicate: (() => void) | undefined;
    const run: Parameters<typeof execute>[1] = async ({ isRetry, cause }) => {
      if (isRetry && (await this.#isDuplicate(isAutocommit)))
        return this.#committing({ ...first, locks: {} }, [], undefined);
      const changes = isRetry ? await this.#replay(!isAutocommit, cause) : first;
      if (changes.creations) return this.#committing(changes, changes.creations, undefined);
      const built = await builds.build(changes.operations);
      const note = await this.#note(isAutocommit);
      const all = note === undefined ? built : [...built, { op: "note", text: note } as const];
      const operations = this.#request?.hasClaim ? [...all, CLAIM_MARKER] : all;
      return this.#committing(changes, operations, this.#request?.key, ({ replayed, result }) => {
        if (replayed && note !== undefined)
          duplicate = () => this.#reconcile(result, note, isAutocommit);
      });
    };
    try {
      await execute(this.#transaction, run, isAutocommit);
    } catch (error) {
      await builds.undo();
      throw error;
    }
    duplicate?.();
  }

  /** Whether a concurrent execution of the same request has committed, whose result then counts. */
  async #isDuplicate(isAutocommit: boolean): Promise<boolean> {
    const found = await this.#request?.findCommit();
    if (found === undefined) return false;
    this.#advanceTo({ ...this.#position, index: found.index as LogIndex });
    this.#reconcile(found.value, (await this.#note(isAutocommit)) as string, isAutocommit);
    return true;
  }

  #reconcile(result: JsonValue, note: string, isAutocommit: boolean): void {
    const statements = this.#statements;
    const cached = reconcileDuplicate(result, { note, statements }, isAutocommit);
    if (cached !== undefined) statements[0]?.rows.replaceBy(toBatch(cached));
  }

  /** An execution that commits these operations under the locks and the read set of `changes`. */
  #committing(
    changes: Changes,
    writes: Writes,
    requestId: string | undefined,
    onCommit?: (receipt: Receipt) => void,
  ): Execution {
    const { length } = writes;
    if (length === 0) return this.#toExecution(changes, { propose: undefined });
    const operations = "data" in writes ? [] : writes;
    const isLarge =
      length > LARGE_COMMIT || (length > LARGE_VECTOR_COMMIT && mayHaveFloats(operations));
    const needsLonger = isLarge && (this.#deps.commitTimeoutMs ?? 0) < LARGE_COMMIT_MS;
    const { signal, timeoutMs = needsLonger ? LARGE_COMMIT_MS : undefined } = this.#own.options;
    const propose = async (claim: JsonValue | undefined): Promise<Receipt> => {
      this.#checkOpen();
      this.#isProposing = true;
      const { durability, term } = this.#own.options;
      const options = { requestId, timeoutMs, signal, claim, durability, term };
      const receipt = await this.#deps.write(writes, options).catch((error: unknown) => {
        this.#isProposing = false;
        this.#mayHaveCommitted ||= Object(error).outcome !== "not_applied";
        if (this.#stopped !== undefined) this.#lifetime.session.cancel("closing");
        throw explainRefusal(error, operations);
      });
      this.#position = { index: receipt.index, term: receipt.term };
      this.#shared.history.observe(receipt);
      if (changes.isRelationshipLoad && this.#loadText !== undefined)
        this.#shared.load.record(this.#loadText, receipt);
      onCommit?.(receipt);
      return receipt;
    };
    const reads = changes.reads && { keys: changes.reads, snapshot: changes.snapshot.index };
    return this.#toExecution(changes, { propose, reads });
  }

  #constraintBuilds(): ConstraintBuilds {
    const { host, write, timers } = this.#deps;
    const { timeoutMs, durability, term } = this.#own.options;
    return new ConstraintBuilds({
      host: {
        survey: (constraint) => {
          this.#checkOpen();
          return host.survey(constraint);
        },
      },
      write: (operations) =>
        write(operations, { timeoutMs, durability, term }).catch((error: unknown) => {
          throw explainRefusal(error, operations);
        }),
      committed: (at) => this.#lifetime.session.catchUp(at),
      timers,
    });
  }

  /** The results that the client has received or will receive, for the idempotency cache. */
  async #note(isAutocommit: boolean): Promise<string | undefined> {
    if (this.#request === undefined) return undefined;
    const results: CachedResult[] = [];
    for (const { rows, ...statement } of this.#statements) {
      const batch = isAutocommit ? await rows.gather() : rows.kept;
      const isKnown = batch !== undefined && (!isAutocommit || batch.summary !== undefined);
      if (isKnown) results.push(toCachedResult(statement, batch));
    }
    const isComplete = results.length === this.#statements.length;
    return encodeNote(this.#statements[0]?.fingerprint ?? 0, isComplete ? results : undefined);
  }

  /** @param isAcknowledged - whether the client knows that the latest statement succeeded */
  async #replay(isAcknowledged: boolean, cause: Error | undefined): Promise<Changes> {
    const [host, { id }] = [this.#host, this.#own];
    // A statement with batches cannot be replayed, so the constraint's refusal of its commit is final.
    const refusal = this.#own.isStatement ? violationBehind(cause) : undefined;
    if (this.#batchesCommitted > 0) throw refusal ?? outdated(undefined);
    const shown = this.#statements.map(({ rows }) => rows.shown);
    const replayed = settled(await host.replay(id, isAcknowledged ? shown : shown.slice(0, -1)));
    const { changes, violation } = replayed;
    for (const { rows } of this.#statements) rows.forget();
    if (changes === undefined) throw refusal ?? toQueryError(cause) ?? outdated(undefined);
    if (violation !== undefined) throw violated(violation);
    this.#advanceTo(changes.snapshot);
    return changes;
  }
}

const violated = (message: string): ReplicationError =>
  new ReplicationError("CONSTRAINT_VIOLATED", message);
