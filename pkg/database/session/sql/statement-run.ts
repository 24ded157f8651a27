import type { Position } from "../../../base/index.ts";
import { type ReadLevel, type Receipt, ReplicationError } from "../../../replication/index.ts";
import { SqlError } from "../../sql/index.ts";
import {
  type Attempt,
  type Execution,
  type LockSet,
  NO_SNAPSHOT,
  type Statement,
  type Transaction,
  TransactionError,
} from "../../txn/index.ts";
import { INLINE_LIMITS } from "../inline/limits.ts";
import { fits } from "../inline/size.ts";
import type { StatementProfile } from "../inline/statement-profile.ts";
import { fromFailure, toSqlError, unwrap } from "./errors.ts";
import type { Rows } from "./open-results.ts";
import type {
  DescribeRequest,
  Drawn,
  SharedNumbers,
  SqlAnswer,
  SqlArguments,
  SqlBatch,
  SqlBegun,
  SqlExecuted,
  SqlNeed,
  SqlStatement,
  SqlWriting,
  WriteRequest,
} from "./protocol.ts";
import { readyRows } from "./ready-rows.ts";
import { SessionCalls } from "./session-calls.ts";
import type { SessionContext, SqlSessionDeps, StatementSettings } from "./session-context.ts";
import { isSelfContained, withReadLocks } from "./speculation.ts";
import type { SqlPlace } from "./sql-threads.ts";
import { tableKey } from "./statement-locks.ts";
import type { Route, TransactionBlock } from "./transaction-block.ts";

/** One execution's result, with the rows that it holds open. */
export interface Executed<T> {
  readonly result: T;
  readonly rows: Rows;
  readonly cursor: number;
}

type Locking<T> = Execution & { readonly executed: Executed<T> };

interface Written {
  readonly execution: Locking<SqlWriting>;
  readonly receipt: Receipt | undefined;
}

/** A method of `SqlHost`, on a worker and on the calling thread. */
interface Method<T> {
  readonly isWrite: boolean;
  call(worker: SqlPlace, request: WriteRequest): Promise<SqlAnswer<T>>;
  inline(host: SqlSessionDeps["inline"], request: WriteRequest, minIndex: number): SqlAnswer<T>;
}

const QUERY: Method<SqlBegun> = {
  isWrite: false,
  call: (worker, request) => worker.call("open", request),
  inline: (host, request, minIndex) => host.open(request, minIndex),
};

const WRITE: Method<SqlWriting> = {
  isWrite: true,
  call: (worker, request) => worker.call("write", request),
  inline: (host, request) => host.write(request),
};

const discard = ({ executed }: Locking<unknown>): void => executed.rows.close();

/** A canceled call may still complete on its worker, which would then keep its reservations. */
const abandon =
  (worker: SqlPlace, cursor: number) =>
  (error: unknown): never => {
    worker.tell("releaseCommand", cursor);
    worker.tell("close", cursor);
    throw error;
  };

/** One SQL statement on the transaction layer, through all its executions. */
export class StatementRun {
  readonly #context: SessionContext;
  readonly #block: TransactionBlock | undefined;
  readonly #statement: SqlStatement;
  readonly #settings: StatementSettings;
  readonly #nowMs: number;
  readonly #statementMs: number;
  /** Outside a block, begun only when the statement needs a lock or a commit. */
  #autocommit: Transaction | undefined;
  /** The oldest snapshot that the statement may read; Infinity if it needs the newest. */
  #minIndex = Infinity;
  /** Defined while the statement is attempted on the calling thread. */
  #profile: StatementProfile | undefined;
  #calls: SessionCalls | undefined;
  #drawn: Drawn | undefined;
  #numbers: Record<string, SharedNumbers> | undefined;
  #busy: readonly string[] | undefined;
  /** The last execution, if its worker has reserved memory for its command. */
  #reserved: { readonly worker: SqlPlace; readonly cursor: number } | undefined;

  constructor(
    context: SessionContext,
    block: TransactionBlock | undefined,
    statement: SqlStatement,
    settings: StatementSettings,
  ) {
    this.#context = context;
    this.#block = block;
    this.#statement = statement;
    this.#settings = settings;
    this.#statementMs = context.deps.clock.wallMs();
    this.#nowMs = block?.startedMs ?? this.#statementMs;
  }

  async describe(): Promise<SqlStatement> {
    await this.#barrier();
    const { worker, transaction } = this.#route(false);
    return unwrap(await worker.call("describe", this.#describeRequest(transaction)));
  }

  async query(given: SqlArguments): Promise<Executed<SqlBegun>> {
    this.#choosePlacement(given);
    const position = await this.#barrier();
    const block = this.#block;
    // In a block, a lock wait can make the statement repeat on a newer snapshot.
    if (block === undefined && position !== undefined) this.#minIndex = position.index;
    try {
      const isLocking = block !== undefined && this.#locksTablesRead();
      const executed = await (isLocking ? this.#queryLocking(block, given) : this.#open(given));
      block?.acceptReads(executed.result);
      return executed;
    } finally {
      if (this.#autocommit !== undefined) await this.#autocommit.rollback();
    }
  }

  /** Takes ACCESS SHARE locks. A transaction that needs no other lock continues without them. */
  async #queryLocking(block: TransactionBlock, given: SqlArguments): Promise<Executed<SqlBegun>> {
    const run = async (): Promise<Locking<SqlBegun>> => {
      const executed = await this.#open(given);
      const { snapshot, tablesRead } = executed.result;
      // A fixed snapshot still holds the old table, so concurrent DDL is no conflict.
      const locks = { "access share": tablesRead };
      return { executed, locks, snapshot: block.fixed ? NO_SNAPSHOT : snapshot };
    };
    try {
      const retry = block.fixed ? "none" : "statement";
      return (await block.transaction.execute(this.#toStatement(retry, run))).execution.executed;
    } catch (error) {
      const isUnreachable = error instanceof ReplicationError || isKind(error, "lock_lost");
      if (block.needsLocks || !isUnreachable) throw error;
      await block.transaction.releaseTo(0);
      return this.#open(given);
    }
  }

  /** Outside a block, the statement is committed on return. */
  async write(given: SqlArguments): Promise<Executed<SqlWriting>> {
    this.#choosePlacement(given);
    const block = this.#block;
    try {
      const { execution, receipt } = await (block
        ? this.#writeLocking(given)
        : this.#writeAutocommit(given));
      const { result, cursor, rows } = execution.executed;
      block?.acceptReads(result);
      if (result.failure !== undefined) {
        rows.close();
        throw fromFailure(result.failure);
      }
      block?.acceptWrites(cursor, result);
      if (receipt !== undefined && result.hasNotices) this.#context.onNotified(receipt);
      return execution.executed;
    } finally {
      this.#releaseCommand();
      await this.#autocommit?.rollback();
    }
  }

  #releaseCommand(): void {
    if (this.#reserved === undefined) return;
    const { worker, cursor } = this.#reserved;
    this.#reserved = undefined;
    worker.tell("releaseCommand", cursor);
    worker.held -= 1;
  }

  /** Skips the read barrier if the statement's profile expects that to succeed. */
  async #writeAutocommit(given: SqlArguments): Promise<Written> {
    const { inline, replicator } = this.#context.deps;
    const profile = replicator.isLeader() ? this.#profile : undefined;
    const isSpeculative = profile?.speculates;
    while (isSpeculative && inline.mustYield) await inline.nextTurn();
    const first = isSpeculative ? this.#speculate(given) : undefined;
    if (isSpeculative && first === undefined) profile.onSpeculated(false);
    const written = await this.#writeLocking(given, first);
    if (first !== undefined) profile?.onSpeculated(written.execution === first);
    else if (isSelfContained(written.execution.executed.result)) profile?.onSuitable();
    return written;
  }

  /** @returns undefined if the outcome is not a commit, so that the leader would not check it */
  #speculate(given: SqlArguments): Locking<SqlWriting> | undefined {
    const cursor = this.#context.deps.nextId();
    const response = this.#attempt(WRITE, this.#request(undefined, cursor, given, true));
    if (response === undefined || !("value" in response)) return undefined;
    const result = response.value;
    if (!isSelfContained(result)) return undefined;
    const locks = withReadLocks(this.#locksOf(result, result.conflicts), result.reads ?? []);
    const executed = { result, cursor, rows: readyRows(result.whole as SqlBatch) };
    return { executed, snapshot: result.snapshot, locks, commit: this.#commitOf(result) };
  }

  /**
   * Starts again after losing locks that protected nothing that the client has seen.
   * @param first - a speculative execution, which is tried first
   */
  async #writeLocking(given: SqlArguments, first?: Locking<SqlWriting>): Promise<Written> {
    let speculative = first;
    const block = this.#block;
    const inBlock = block?.canRepeatStatement ? "statement" : "none";
    const retry = block === undefined ? "transaction" : inBlock;
    const run = (attempt: Attempt): Promise<Locking<SqlWriting>> => {
      const prepared = speculative;
      speculative = undefined;
      if (prepared !== undefined) return Promise.resolve(prepared);
      if (attempt.busy.length > 0) this.#busy = attempt.busy;
      const cause = attempt.cause?.kind;
      if (cause === "lock_lost" || cause === "deadlock") this.#calls?.forgetTransactionLocks();
      if (attempt.number > 0 && retry === "statement") block?.renewSnapshot();
      return this.#executeWrite(given, retry);
    };
    const canRestart = ({ kind }: TransactionError): boolean =>
      block === undefined ? kind === "deadlock" : kind === "lock_lost" && !block.needsLocks;
    if (first === undefined) await this.#barrier();
    return this.#transaction().execute({ canRestart, ...this.#toStatement(retry, run) });
  }

  async #executeWrite(
    given: SqlArguments,
    retry: Statement<Execution>["retry"],
  ): Promise<Locking<SqlWriting>> {
    this.#releaseCommand();
    const executed = await this.#execute(given, WRITE);
    const { snapshot, noWait, conflicts, failure, drawn, hasNotices } = executed.result;
    this.#drawn = drawn;
    const keepsLocks = this.#block !== undefined && failure === undefined;
    try {
      if (hasNotices) this.#checkNotify();
      if (
        keepsLocks &&
        conflicts.length > 0 &&
        (await this.#awaitWriters(executed.result, retry))
      ) {
        executed.rows.close();
        this.#block?.renewSnapshot();
        return await this.#executeWrite(given, retry);
      }
    } catch (error) {
      executed.rows.close();
      throw error;
    }
    const locks = this.#locksOf(executed.result, keepsLocks ? [] : conflicts);
    return { executed, snapshot, locks, noWait, commit: this.#commitOf(executed.result) };
  }

  #locksOf({ locks, tablesRead }: SqlWriting, conflicts: readonly string[]): LockSet {
    const locksReads =
      this.#needsWriteAccess() || (this.#block !== undefined && this.#locksTablesRead());
    // Every stronger table lock includes ACCESS SHARE.
    const read = locksReads
      ? tablesRead.filter((key) => !locks["row exclusive"]?.includes(key))
      : [];
    if (read.length + conflicts.length === 0) return locks;
    return {
      ...locks,
      "access share": [...(locks["access share"] ?? []), ...read],
      "row share": [...(locks["row share"] ?? []), ...conflicts],
    };
  }

  #commitOf({ command, failure }: SqlWriting): Execution["commit"] {
    if (this.#block !== undefined || failure !== undefined) return undefined;
    if (command === null) return { propose: undefined };
    return { propose: (claim) => this.#context.deps.replicate(command, claim) };
  }

  /**
   * Waits for the writers of the rows that `ON CONFLICT DO NOTHING` found, and keeps no lock.
   * @returns true if the statement must be executed again
   */
  async #awaitWriters(
    { conflicts, snapshot }: SqlWriting,
    retry: Statement<Execution>["retry"],
  ): Promise<boolean> {
    const transaction = this.#transaction();
    const mark = transaction.savepoint();
    const { execution } = await transaction.execute({
      retry,
      lockTimeoutMs: this.#settings.lockTimeoutMs,
      run: async ({ number }) => ({ number, snapshot, locks: { "row share": conflicts } }),
    });
    await transaction.releaseTo(mark);
    return execution.number > 0;
  }

  /** `LOCK TABLE`. A name can refer to another table once its lock is granted. */
  async lockTables(block: TransactionBlock): Promise<void> {
    const { action } = this.#statement;
    if (action.kind !== "lock-table") return;
    const options = { timeoutMs: this.#settings.lockTimeoutMs, noWait: action.noWait };
    const locked = new Set<string>();
    for (;;) {
      if (block.takesSnapshot) await this.#context.barrier("LEADER");
      const { worker, transaction } = this.#route(false);
      const tables = unwrap(await worker.call("tablesToLock", this.#describeRequest(transaction)));
      if (tables.every((table) => locked.has(table))) break;
      for (const table of tables) {
        if (!(await block.transaction.lock({ [action.mode]: [tableKey(table)] }, options)))
          throw new SqlError("55P03", `could not obtain lock on relation "${table}"`);
        block.needsLocks = true;
        locked.add(table);
      }
    }
  }

  #toStatement<T>(
    retry: Statement<Execution>["retry"],
    run: (attempt: Attempt) => Promise<Locking<T>>,
  ): Statement<Locking<T>> {
    return { retry, lockTimeoutMs: this.#settings.lockTimeoutMs, run, discard };
  }

  #open(given: SqlArguments): Promise<Executed<SqlBegun>> {
    return this.#execute(given, QUERY);
  }

  /** Executes the statement, and again after each need that interrupts it. */
  async #execute<T extends SqlExecuted>(
    given: SqlArguments,
    method: Method<T>,
  ): Promise<Executed<T>> {
    const { deps, results } = this.#context;
    const block = this.#block;
    for (;;) {
      while (this.#profile !== undefined && deps.inline.mustYield) await deps.inline.nextTurn();
      const cursor = deps.nextId();
      let response = this.#executeInline(method, cursor, given);
      let worker: SqlPlace | undefined;
      if (response === undefined) {
        const route = this.#route(method.isWrite || block?.hasWrites === true);
        const request = this.#request(
          route.transaction,
          cursor,
          given,
          block?.fixed?.isSerializable,
        );
        worker = route.worker;
        response = await method.call(worker, request).catch(abandon(worker, cursor));
      }
      if (!("need" in response)) {
        const result = unwrap(response);
        if (worker && "isReserved" in result && result.isReserved) {
          worker.held += 1;
          this.#reserved = { worker, cursor };
        }
        const { whole } = result;
        const rows = worker ? results.rowsOf(worker, cursor, whole) : readyRows(whole as SqlBatch);
        return { result, cursor, rows };
      }
      this.#drawn = response.drawn;
      await this.#meet(response.need, response.drawn);
    }
  }

  #choosePlacement({ values }: SqlArguments): void {
    const { text, place } = this.#statement;
    const profile = this.#context.deps.parsed.get(text)?.profiles[place];
    if (profile === undefined || this.#block?.allowsInline === false) return;
    if (fits(values, INLINE_LIMITS.dataCharsMax) && profile.takeTurn()) this.#profile = profile;
  }

  /**
   * After a block's first write this is speculative, because the snapshot lacks the block's rows.
   * @returns undefined if the statement must run on a worker
   */
  #executeInline<T extends SqlExecuted>(
    method: Method<T>,
    cursor: number,
    given: SqlArguments,
  ): SqlAnswer<T> | undefined {
    const block = this.#block;
    const profile = this.#profile;
    if (profile === undefined || block?.allowsInline === false) return undefined;
    const isSpeculative = block?.hasWrites === true;
    // The memory budget admits a block at its first write. The worker reports a refusal.
    const isFirstWrite = block !== undefined && method.isWrite && !isSpeculative;
    if (isFirstWrite && this.#context.deps.connections?.admitsTransaction() === false)
      return undefined;
    if (isSpeculative && !profile.speculates) {
      profile.onSuitable();
      return undefined;
    }
    const response = this.#attempt(method, this.#request(undefined, cursor, given, isSpeculative));
    if (block === undefined || response === undefined || "need" in response) return response;
    const stands = "value" in response ? block.admitsInline(response.value) : !isSpeculative;
    if (isSpeculative) profile.onSpeculated(stands);
    return stands ? response : undefined;
  }

  #attempt<T extends SqlExecuted>(
    method: Method<T>,
    request: WriteRequest,
  ): SqlAnswer<T> | undefined {
    const { inline } = this.#context.deps;
    return inline.attempt(this.#profile, () => {
      const response = method.inline(inline, request, this.#minIndex);
      // A discarded attempt must leave no gap in a sequence.
      const outcome = "value" in response ? response.value : response;
      if ("drawn" in outcome) this.#drawn = outcome.drawn;
      if (!("need" in response) || response.need.kind !== "worker") return response;
      this.#profile = undefined;
      return undefined;
    });
  }

  async #meet(need: SqlNeed, drawn: Drawn): Promise<void> {
    if (need.kind === "sequence") {
      const {
        counter: { key: sequence },
        restart,
      } = need;
      const values = drawn[sequence] ?? [];
      const block = await this.#context.deps.supply.of(need, values.length);
      this.#numbers = { ...this.#numbers, [sequence]: block };
      if (restart !== undefined) this.#drawn = { ...drawn, [sequence]: [...values, restart.next] };
      return;
    }
    this.#calls ??= this.#newCalls();
    try {
      if (need.kind === "call") await this.#calls.perform(need);
      else await this.#calls.readActivity();
    } catch (error) {
      // A deadlock on an advisory lock is the client's to resolve, so it must not cause a restart.
      throw isKind(error, "deadlock") ? toSqlError(error, this.#context.session.cancelFlag) : error;
    }
  }

  #newCalls(): SessionCalls {
    const { session, deps, client, warn } = this.#context;
    return new SessionCalls({
      session,
      registry: deps.transactions.registry,
      viewer: client.viewer,
      lockTimeoutMs: this.#settings.lockTimeoutMs,
      transaction: () => this.#transaction(),
      onLocked: (scope) => {
        if (scope === "transaction" && this.#block !== undefined) this.#block.needsLocks = true;
      },
      warn: (message) => warn({ code: "01000", message }),
    });
  }

  #transaction(): Transaction {
    if (this.#block !== undefined) return this.#block.transaction;
    this.#autocommit ??= this.#context.session.begin();
    return this.#autocommit;
  }

  #route(needsWrites: boolean): Route {
    const { deps, session } = this.#context;
    const route = this.#block?.route(needsWrites);
    return route ?? { worker: deps.threads.pick(session.cancelFlag), transaction: undefined };
  }

  #request(
    transaction: Route["transaction"],
    cursor: number,
    given: SqlArguments,
    tracksReads: boolean | undefined,
  ): WriteRequest {
    return {
      ...this.#describeRequest(transaction),
      cursor,
      given,
      tracksReads,
      isInBlock: this.#block !== undefined,
      recorded: this.#calls?.recorded,
      busy: this.#busy,
      drawn: this.#drawn,
      numbers: this.#numbers,
    };
  }

  #describeRequest(transaction: Route["transaction"]): DescribeRequest {
    const { deps, client, session } = this.#context;
    const { user, database, processId, startedMs } = client;
    const environment = {
      user,
      database,
      processId,
      startedMs,
      isReplica: !deps.replicator.isLeader(),
      role: client.role(),
      socket: client.socket,
      channels: client.channels(),
      nowMs: this.#nowMs,
      statementMs: this.#statementMs,
      settings: this.#settings.text,
    };
    return { transaction, statement: this.#statement, environment, cancel: session.cancelFlag };
  }

  #barrier(): Promise<Position> | undefined {
    if (this.#block?.takesSnapshot === false) return undefined;
    return this.#context.barrier(this.#level());
  }

  /** A snapshot on which something may be written or locked must be the leader's state. */
  #level(): ReadLevel {
    const isLeader = this.#context.deps.replicator.isLeader();
    const mayWriteLater = this.#block?.fixed !== undefined && !isLeader;
    if (this.#isWritable() && (this.#needsWriteAccess() || mayWriteLater)) return "LEADER";
    return this.#settings.readLevel;
  }

  #isWritable(): boolean {
    return (
      !(this.#settings.isReadOnly ?? !this.#context.deps.replicator.isLeader()) ||
      this.#isLockingRead()
    );
  }

  #needsWriteAccess(): boolean {
    const { action } = this.#statement;
    return action.kind === "write" && action.needsWriteAccess;
  }

  /** `SELECT … FOR UPDATE` and `nextval`, which a follower accepts too. */
  #isLockingRead(): boolean {
    const { action } = this.#statement;
    return action.kind === "write" && action.what === "call" && action.needsWriteAccess;
  }

  /** A read-only transaction on a follower must not depend on the leader. */
  #locksTablesRead(): boolean {
    const { replicator } = this.#context.deps;
    if (this.#block?.needsLocks || replicator.isLeader()) return true;
    return this.#settings.isReadOnly === false && replicator.leaderId() !== null;
  }

  #checkNotify(): void {
    this.#context.client.authorizeWrite();
    if (!this.#context.deps.hasTables)
      throw new SqlError("0A000", "NOTIFY: not supported with several regions", {
        hint: "follow /changes, which has what other regions write",
      });
  }
}

const isKind = (error: unknown, kind: TransactionError["kind"]): boolean =>
  error instanceof TransactionError && error.kind === kind;
