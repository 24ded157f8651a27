import type { Position } from "../../base/index.js";
import { STABLE_SHAPE } from "../../base/stable-shape.js";
import { type ReadLevel, type Receipt, ReplicationError } from "../../replication/index.js";
import { SqlError } from "../../sql/index.js";
import {
  type Attempt,
  type Execution,
  type LockSet,
  NO_SNAPSHOT,
  type Statement,
  type Transaction,
  TransactionError,
} from "../../txn/index.js";
import { fromFailure, toSqlError, unwrap } from "./errors.js";
import type { Rows } from "./open-results.js";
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
} from "./protocol.js";
import { readyRows } from "./ready-rows.js";
import { SessionCalls } from "./session-calls.js";
import type { SessionContext, SqlSessionDeps, StatementSettings } from "./session-context.js";
import { isSelfContained, type Speculation, withReadLocks } from "./speculation.js";
import type { SqlPlace } from "./sql-threads.js";
import { tableKey } from "./statement-locks.js";
import type { TransactionBlock } from "./transaction-block.js";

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
  #calls: SessionCalls | undefined;
  #drawn: Drawn | undefined;
  #numbers: Record<string, SharedNumbers> | undefined;
  #busy: readonly string[] | undefined;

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
    const { worker, request } = this.#route(false);
    return unwrap(await worker.call("describe", request));
  }

  async query(given: SqlArguments): Promise<Executed<SqlBegun>> {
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
      if (block !== undefined && this.#isLockingRead())
        await this.#context.warnIfNodeLocal("locks");
      return execution.executed;
    } finally {
      await this.#autocommit?.rollback();
    }
  }

  /** Skips the read barrier if `Speculation` expects that to succeed. */
  async #writeAutocommit(given: SqlArguments): Promise<Written> {
    const speculation = this.#speculation(given);
    const isSpeculative =
      speculation?.isWorthwhile && (await this.#context.deps.transactions.isClusterWide());
    const first = isSpeculative ? this.#speculate(given) : undefined;
    if (isSpeculative && first === undefined) speculation.onOutcome(false);
    const written = await this.#writeLocking(given, first);
    if (first !== undefined) speculation?.onOutcome(written.execution === first);
    else if (isSelfContained(written.execution.executed.result)) speculation?.onSuitable();
    return written;
  }

  #speculation(given: SqlArguments): Speculation | undefined {
    const { parsed, replicator, inline } = this.#context.deps;
    const { statements, runsInline, speculation } = parsed.get(this.#statement.text) ?? {};
    const isInline =
      statements?.length === 1 &&
      runsInline?.[0] &&
      inline.accepts({ transaction: undefined, given });
    return isInline && replicator.isLeader() ? speculation : undefined;
  }

  /** @returns undefined if the outcome is not a commit, so that the leader would not check it */
  #speculate(given: SqlArguments): Locking<SqlWriting> | undefined {
    const { inline, nextId } = this.#context.deps;
    const cursor = nextId();
    const { request } = this.#route(true);
    const response = inline.write({ ...request, cursor, given, tracksReads: true });
    if (!("value" in response) || !isSelfContained(response.value)) return undefined;
    const result = response.value;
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
      ...STABLE_SHAPE,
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
      const { worker, request } = this.#route(false);
      const tables = unwrap(await worker.call("tablesToLock", request));
      if (tables.every((table) => locked.has(table))) break;
      for (const table of tables) {
        if (!(await block.transaction.lock({ [action.mode]: [tableKey(table)] }, options)))
          throw new SqlError("55P03", `could not obtain lock on relation "${table}"`);
        block.needsLocks = true;
        locked.add(table);
      }
    }
    await this.#context.warnIfNodeLocal("locks");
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
    const { text, place } = this.#statement;
    const runsInline = deps.parsed.get(text)?.runsInline ?? [];
    for (;;) {
      const { worker, request: base } = this.#route(method.isWrite);
      const cursor = deps.nextId();
      const request: WriteRequest = {
        ...STABLE_SHAPE,
        ...base,
        cursor,
        given,
        tracksReads: this.#block?.fixed?.isSerializable,
        recorded: this.#calls?.recorded,
        busy: this.#busy,
        drawn: this.#drawn,
        numbers: this.#numbers,
      };
      const isInline = runsInline[place] === true && deps.inline.accepts(request);
      const response = isInline
        ? method.inline(deps.inline, request, this.#minIndex)
        : await method.call(worker, request);
      if (!("need" in response)) {
        const result = unwrap(response);
        return { result, cursor, rows: results.rowsOf(worker, cursor, result.whole) };
      }
      this.#drawn = response.drawn;
      if (response.need.kind === "worker") runsInline[place] = false;
      else await this.#meet(response.need, response.drawn);
    }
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
    const { session, deps, client, warn, warnIfNodeLocal } = this.#context;
    return new SessionCalls({
      session,
      registry: deps.transactions.registry,
      viewer: client.viewer,
      lockTimeoutMs: this.#settings.lockTimeoutMs,
      transaction: () => this.#transaction(),
      onLocked: (scope) => {
        if (scope === "transaction" && this.#block !== undefined) this.#block.needsLocks = true;
        return warnIfNodeLocal("locks");
      },
      warn: (message) => warn({ code: "01000", message }),
    });
  }

  #transaction(): Transaction {
    if (this.#block !== undefined) return this.#block.transaction;
    this.#autocommit ??= this.#context.session.begin();
    return this.#autocommit;
  }

  #route(isWrite: boolean): { readonly worker: SqlPlace; readonly request: DescribeRequest } {
    const { deps, client, session } = this.#context;
    const route = this.#block?.route(isWrite);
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
    const cancel = session.cancelFlag;
    return {
      worker: route?.worker ?? deps.threads.pick(cancel),
      request: { transaction: route?.transaction, statement: this.#statement, environment, cancel },
    };
  }

  #barrier(): Promise<Position> | undefined {
    if (this.#block?.takesSnapshot === false) return undefined;
    return this.#context.barrier(this.#level());
  }

  /** A snapshot on which something may be written or locked must be the leader's state. */
  #level(): ReadLevel {
    const { deps, client } = this.#context;
    const isLeader = deps.replicator.isLeader();
    const mayWriteLater = this.#block?.fixed !== undefined && !isLeader;
    if (this.#isWritable() && (this.#needsWriteAccess() || mayWriteLater)) return "LEADER";
    return isLeader || client.expectsLeader ? deps.readLevel : "ONE";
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
