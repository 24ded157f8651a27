import { type Awaitable, invariant, isPromiseLike, NO_POSITION } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { StateReadOptions } from "../../replication/replicator.ts";
import { KEY_REUSED } from "../../state-machine/idempotency-cache.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import type {
  BatchResult,
  BatchStatement,
  Committed,
  ConnectionOptions,
  ConnectionResult,
  Description,
  DirectAccess,
  DirectProgress,
  ListenerConnection,
  SavedConnection,
  SavedTransaction,
  TransactionMode,
  WriteId,
} from "../api/connection.ts";
import { FailedStatement, fromRejection, SqliteError, sqliteCodeOf } from "../errors.ts";
import type { CommandBody, PackedResult } from "../format/command.ts";
import type { ConnectionState } from "../format/execution.ts";
import { LOCKED, lockWaitMs, lostTransaction } from "../format/gate-protocol.ts";
import { LOCAL_RULES } from "../format/local-rules.ts";
import type { TimeZone } from "../format/time-zone.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import {
  checkLasting,
  classify,
  classifyWrite,
  countsChanges,
  type Pragma,
  type StatementInfo,
} from "../sql/classify.ts";
import { isFlag, isOn } from "../sql/fixed-pragmas.ts";
import { hideInternal } from "../sql/hide-internal.ts";
import { findTableUse } from "../sql/table-uses.ts";
import { hasWritingCall } from "../sql/writing-call.ts";
import { copyParams, type SqlParams } from "../values.ts";
import type { Session } from "../writer/executor.ts";
import { type BatchDeps, executeBatch } from "./batch-runner.ts";
import { type Control, parseControl } from "./control.ts";
import { DataVersion, readsDataVersion, withDataVersion } from "./data-version.ts";
import type { ConnectionDeps } from "./deps.ts";
import { DroppedTemporaries, listTemporaries } from "./dropped-temporaries.ts";
import { LeaderTransaction, type Yieldable } from "./leader-transaction.ts";
import { sendLongWrite } from "./long-call.ts";
import { ConnectionPragmas } from "./pragmas.ts";
import { ReadSnapshot } from "./read-snapshot.ts";
import type { BorrowedReader, Readers } from "./readers.ts";
import { columnsOf, toResult } from "./results.ts";
import { whileApplying } from "./retries.ts";

/**
 * | phase     | lock     | reads run on | next phases                                 |
 * |-----------|----------|--------------|---------------------------------------------|
 * | reading   | none     | a snapshot   | waiting, at its first write                 |
 * | waiting   | awaited  |              | yieldable, locked; reading if it is refused |
 * | yieldable | held     | a snapshot   | waiting, at its first write; reading        |
 * | locked    | held     | the writer   | written                                     |
 * | written   | held     | the writer   |                                             |
 *
 * Each can become `lost`. Statements then fail until the transaction is ended, so that none commits
 * by itself. Savepoints still work, so that each level of a nested transaction can unwind.
 */
type Phase =
  | { readonly name: "reading" }
  | { readonly name: "waiting" | "written"; readonly leader: LeaderTransaction }
  /** A plain BEGIN has taken the lock, which SQLite would not have. No writer has seen `pragmas`. */
  | { readonly name: "yieldable"; readonly leader: LeaderTransaction; readonly pragmas: string[] }
  | { readonly name: "locked"; readonly leader: LeaderTransaction; readonly lockIndex: number }
  | { readonly name: "lost"; readonly failure: unknown };

export type PhaseName = Phase["name"] | "none";

interface OpenTransaction {
  readonly mode: SavedTransaction["mode"];
  readonly savepoints: string[];
  phase: Phase;
  snapshot?: ReadSnapshot | undefined;
  /** The last command in the snapshot that the caller reads itself. */
  readIndex?: number;
  /** The file as it was when the lock was yielded, in case the caller has read it. */
  atYield?: ReadSnapshot | undefined;
}

interface BeginOptions {
  readonly mayBeDuplicate?: boolean;
  readonly requestId?: WriteId | undefined;
  readonly yieldable?: Yieldable;
}

const NO_RESULT: PackedResult = [0, 0];
const AT_LEADER = { level: "LEADER" } as const;
const READING: Phase = { name: "reading" };
const DEFERRED: SavedTransaction = { mode: "deferred", savepoints: [] };
const NESTED = "cannot start a transaction within a transaction";

/** Reads run on this node's file. From its first write on, a transaction has the leader's lock. */
export class ReplicatedConnection implements ListenerConnection {
  /** The caller's zone, if it may differ from that of this thread. */
  zone: TimeZone | undefined;
  readonly #deps: ConnectionDeps;
  readonly #options: ConnectionOptions;
  readonly #pragmas: ConnectionPragmas;
  readonly #defaultWaitMs: number;
  readonly #temporaries = new DroppedTemporaries();
  #session: Session = { lastInsertRowid: 0n, changes: 0 };
  #open: OpenTransaction | undefined;
  #lastCall: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  /** Undefined until the connection reads it. */
  #dataVersion: DataVersion | undefined;
  /** Its commit has failed. SQLite would have kept it open, so its client may still roll it back. */
  #failed: SavedTransaction | undefined;

  constructor(deps: ConnectionDeps, options: ConnectionOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#defaultWaitMs = lockWaitMs(options.write?.timeoutMs || deps.commitTimeoutMs);
    this.#pragmas = new ConnectionPragmas(this.#defaultWaitMs);
  }

  get isAutocommit(): boolean {
    return this.#open === undefined;
  }

  get phase(): PhaseName {
    return this.#open?.phase.name ?? "none";
  }

  /** Defined if the transaction has not written, and must see the file as of this index. */
  get readIndex(): number | undefined {
    const { phase, readIndex, snapshot } = this.#open ?? {};
    return phase?.name === "locked" ? phase.lockIndex : (readIndex ?? snapshot?.commandIndex);
  }

  /** Undefined unless the transaction holds or awaits the lock. */
  get leader(): LeaderTransaction | undefined {
    const phase = this.#open?.phase;
    return phase !== undefined && "leader" in phase ? phase.leader : undefined;
  }

  /** Defined while the caller may send statements to the local writer itself. */
  get direct(): DirectAccess | undefined {
    const id = this.#writer?.localId;
    // The first write decides that the commit is logged.
    const mayWrite = this.phase === "written" && !this.#pragmas.isQueryOnly;
    return id === undefined ? undefined : { id, mayWrite };
  }

  /** A statement that names one of these tables must be run by `execute`. */
  get droppedTemporaries(): readonly string[] | undefined {
    return this.#temporaries.names;
  }

  /** Defined while the statements run on a writer. */
  get #writer(): LeaderTransaction | undefined {
    return this.phase === "locked" || this.phase === "written" ? this.leader : undefined;
  }

  /** Call before each statement of a caller that uses `direct`. */
  continueAfter(progress: DirectProgress | undefined): void {
    if (progress !== undefined) this.#session = progress.counters;
    if (this.#writer !== undefined) this.#writer.directResponse = progress?.response;
  }

  /** @param rowsMax - a read may stop after this many rows */
  async execute(
    sql: string,
    given?: SqlParams,
    requestId?: WriteId,
    rowsMax?: number,
  ): Promise<ConnectionResult> {
    const params = copyParams(given);
    return this.#inOrder(async () =>
      toResult(await this.#execute(sql, params, requestId, rowsMax)),
    );
  }

  async batch(given: readonly BatchStatement[], requestId?: WriteId): Promise<BatchResult> {
    const statements = given.map(({ sql, params }) => [sql, copyParams(params)] as const);
    return this.#inOrder(async () => {
      if (this.#open !== undefined) throw misuse(NESTED);
      this.#checkWritable();
      const outcome = executeBatch(this.#batchDeps(requestId), statements);
      const [, { changes, lastInsertRowid }, packed, failure] = await outcome.finally(() =>
        this.end(),
      );
      const error = failure && fromRejection(failure);
      this.#session = { changes, lastInsertRowid: BigInt(lastInsertRowid) };
      if (error instanceof FailedStatement) this.#session = error.session;
      if (packed === null) {
        const message =
          "the batch was applied under this request id, but its results were too large to keep: read the data";
        throw new ReplicationError("COMMIT_UNKNOWN", message, { outcome: "applied" });
      }
      const results = packed.map(toResult);
      return error ? { results, error: toSqliteError(error) as Error } : { results };
    });
  }

  describe(sql: string): Promise<Description> {
    return this.#inOrder(async () => {
      const control = parseControl(sql);
      if (control !== undefined) {
        const packed = control.kind === "pragma" ? this.#pragmaResult(control.pragma) : NO_RESULT;
        return { columns: columnsOf(packed), isReadOnly: true };
      }
      const info = classify(sql);
      const packed = await (this.#writer?.execute("describe", sql) ??
        this.#withReader((reader) => reader.describe(info)));
      return { columns: columnsOf(packed), isReadOnly: info.isReadOnly };
    });
  }

  /** Compiles a statement in the transaction that holds the lock; see `describeOrigins`. */
  describeOnLeader(sql: string): Promise<ConnectionResult> {
    return this.#inOrder(async () => {
      if (this.#writer === undefined) throw lostTransaction();
      return toResult(await this.#writer.execute("describe", sql));
    });
  }

  /** The caller has passed a barrier, and reads a snapshot of its own whose last command is `index`. */
  markRead(index: number): void {
    if (this.#open !== undefined) this.#open.readIndex = index;
    this.leader?.markActive();
  }

  /** WG-12: releases the lock of a `yieldable` transaction. It may overlap with a call. */
  async yieldLock(): Promise<void> {
    const open = this.#open;
    const phase = open?.phase;
    if (open === undefined || phase?.name !== "yieldable") return;
    // The caller reports its reads late, and the file can change once the lock is free.
    const read = { level: "ONE", timeoutMs: SQLITE_LIMITS.yieldSnapshotMs } as const;
    const snapshot = await this.#pin(false, read).catch(() => undefined);
    if (open.phase !== phase) return snapshot?.release();
    open.atYield = snapshot;
    this.#enter(open, READING);
  }

  begin(mode: TransactionMode): Promise<boolean> {
    return this.#inOrder(() => this.#begin(mode, { mayBeDuplicate: true }));
  }

  /** A deferred transaction that takes the lock at once, so that its first write finds no conflict. */
  beginYieldable(yieldable: Yieldable): Promise<boolean> {
    return this.#inOrder(() => this.#begin("immediate", { yieldable }));
  }

  commit(result?: unknown): Promise<Committed> {
    return this.#inOrder(() => this.#commit(result));
  }

  save(): SavedConnection {
    const { isQueryOnly, busyMs } = this.#pragmas;
    const hasFailedCommit = this.#failed !== undefined;
    const saved = { isQueryOnly, busyMs, hasFailedCommit, ...this.#state() };
    const temporaries = this.#temporaries.save();
    return temporaries === undefined ? saved : { ...saved, temporaries };
  }

  restore(saved: SavedConnection, failure?: Error): void {
    this.#session = { changes: saved.changes, lastInsertRowid: BigInt(saved.lastInsertRowid) };
    this.#pragmas.toggled.clear();
    for (const flag of saved.toggled) this.#pragmas.toggled.add(flag);
    this.#pragmas.isQueryOnly = saved.isQueryOnly;
    this.#pragmas.set("busy_timeout", String(saved.busyMs));
    this.#temporaries.restore(saved.temporaries);
    this.#failed = saved.hasFailedCommit ? (this.#failed ?? DEFERRED) : undefined;
    if (failure !== undefined) this.reopen(failure);
  }

  get transaction(): SavedTransaction | undefined {
    return this.#open && { mode: this.#open.mode, savepoints: [...this.#open.savepoints] };
  }

  /** Puts the connection into a lost transaction, by default the one whose commit has failed. */
  reopen(failure: Error, { mode, savepoints }: SavedTransaction = this.#failed ?? DEFERRED): void {
    this.#open = { mode, savepoints: [...savepoints], phase: { name: "lost", failure } };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.leader?.end();
    await this.#lastCall;
    this.end();
  }

  #inOrder<T>(call: () => Promise<T>): Promise<T> {
    const result = this.#lastCall.then(async () => {
      if (this.#isClosed) throw new ReplicationError("CLOSED", "the connection is closed");
      try {
        return await call();
      } catch (thrown) {
        if (thrown instanceof FailedStatement) this.#session = thrown.session;
        const error = toSqliteError(thrown);
        if (this.leader?.hasEnded) this.end();
        this.#recordLoss(error);
        throw error;
      }
    });
    // An idle connection must not keep its last result alive.
    const forget = (): void => {};
    this.#lastCall = result.then(forget, forget);
    return result;
  }

  /** @returns whether the error says that the open transaction was lost */
  #recordLoss(error: unknown): boolean {
    if (this.#open === undefined || sqliteCodeOf(error) !== "SQLITE_ABORT_ROLLBACK") return false;
    this.#enter(this.#open, { name: "lost", failure: error });
    return true;
  }

  /** Releases the lock unless the next phase keeps it. */
  #enter(open: OpenTransaction, next: Phase): void {
    const { phase } = open;
    if ("leader" in phase && !("leader" in next)) phase.leader.end();
    open.phase = next;
  }

  async #execute(
    sql: string,
    params: SqlParams,
    requestId?: WriteId,
    rowsMax?: number,
  ): Promise<PackedResult> {
    const control = parseControl(sql);
    const mayUnwind =
      control !== undefined && control.kind !== "begin" && control.kind !== "pragma";
    if (this.#open?.phase.name === "lost" && !mayUnwind) throw this.#open.phase.failure;
    const [changes, , names = [], rows = [], types = []] = await (control
      ? this.#control(control, requestId)
      : this.#run(classify(sql), params, requestId, rowsMax));
    return [changes, this.#session.lastInsertRowid, names, rows, types];
  }

  /** Begins a lost transaction again if it is rolled back to the savepoint that began it. */
  #restartIfLost(name: string): void {
    const lost = this.phase === "lost" || this.isAutocommit ? (this.#open ?? this.#failed) : null;
    if (lost?.mode !== "savepoint" || lost.savepoints.lastIndexOf(name) !== 0) return;
    this.end();
    this.#open = { mode: "savepoint", savepoints: [name], phase: READING };
  }

  async #run(
    given: StatementInfo,
    params: SqlParams,
    requestId?: WriteId,
    rowsMax?: number,
  ): Promise<PackedResult> {
    const admitted = this.#temporaries.admit(given);
    const { info } = admitted;
    if (info.isReadOnly) {
      let query = this.#pragmas.showIn(hideInternal(info));
      if (readsDataVersion(query)) query = withDataVersion(query, await this.#readDataVersion());
      return this.#read(rowsMax === undefined ? query : { ...query, rowsMax }, params);
    }
    const { sql } = classifyWrite(info.sql);
    const open = this.#open;
    this.#checkWritable();
    const packed = await (open === undefined
      ? this.#autocommit(info, params, requestId)
      : this.#write(open, sql, params));
    const changes = countsChanges(info) ? packed[0] : this.#session.changes;
    this.#session = { changes, lastInsertRowid: BigInt(packed[1]) };
    if (packed[5] !== undefined) throw fromRejection(packed[5]);
    this.#temporaries.onWrite(admitted, open?.savepoints.length ?? 0);
    if (open === undefined) this.#temporaries.onCommit();
    return packed;
  }

  async #read(info: StatementInfo, params: SqlParams): Promise<PackedResult> {
    const open = this.#open;
    if (open === undefined) return this.#withReader((one) => one.read(info, params, this.#session));
    if (this.leader !== undefined && hasWritingCall(info.sql))
      return this.#write(open, info.sql, params, info.rowsMax);
    if (this.#writer !== undefined)
      return this.#writer.execute("statement", info.sql, params, info.rowsMax);
    return (await this.#snapshotOf(open)).read(info, params, this.#session);
  }

  async #write(open: OpenTransaction, sql: string, params: SqlParams, rowsMax?: number) {
    if (this.#writer === undefined) await this.#lock(open);
    const leader = this.#writer;
    invariant(leader !== undefined, "a write needs the lock");
    open.phase = { name: "written", leader };
    return leader.execute("statement", sql, params, rowsMax);
  }

  async #snapshotOf(open: OpenTransaction): Promise<ReadSnapshot> {
    if (open.atYield !== undefined && open.atYield.commandIndex === open.readIndex)
      return open.atYield;
    open.snapshot ??= await this.#pin(open.mode !== "read");
    if ((open.readIndex ?? open.snapshot.commandIndex) === open.snapshot.commandIndex)
      return open.snapshot;
    throw lostTransaction("this node no longer has the data that it has read");
  }

  #pin(mayWrite: boolean, read?: StateReadOptions): Promise<ReadSnapshot> {
    const pin = (readers: Readers) => ReadSnapshot.open(readers, mayWrite, () => this.#isClosed);
    return this.#withReaders(pin, read);
  }

  async #readDataVersion(): Promise<number> {
    const open = this.#open;
    const { feed } = this.#deps;
    const { index } =
      open === undefined || this.#writer !== undefined
        ? await this.#withReaders(async () => feed.position, open && AT_LEADER)
        : (await this.#snapshotOf(open)).position;
    this.#dataVersion ??= new DataVersion(feed, index);
    return this.#dataVersion.read(index);
  }

  /** @param given - replaces those options of the connection */
  #withReaders<T>(use: (readers: Readers) => Promise<T>, given?: StateReadOptions): Promise<T> {
    const { read: own = {} } = this.#options;
    const read = given === undefined ? own : { ...own, ...given };
    const mayWait = (): boolean => !this.#isClosed && !read.timeoutMs && !read.signal?.aborted;
    return whileApplying(this.#deps, mayWait, () => this.#deps.withReaders(read, use));
  }

  #withReader(read: (reader: BorrowedReader) => Awaitable<PackedResult>): Promise<PackedResult> {
    return this.#withReaders(async (readers) => {
      const reader = readers.acquire(() => this.#isClosed);
      try {
        const result = read(reader);
        // A reader in this thread is released before concurrent statements need one each.
        return isPromiseLike(result) ? await result : result;
      } finally {
        readers.release(reader);
      }
    });
  }

  async #autocommit(
    info: StatementInfo,
    params: SqlParams,
    requestId?: WriteId,
  ): Promise<PackedResult> {
    checkLasting(info);
    const body = ["statement", info.sql, params, this.#state()] as const;
    this.#pragmas.toggled.delete("defer_foreign_keys");
    return (await this.#send<[PackedResult]>(body, requestId))[0];
  }

  async #send<T>(body: CommandBody, requestId: WriteId | undefined): Promise<T> {
    const { sender, commitTimeoutMs } = this.#deps;
    const write = this.#writeOptions(requestId);
    const waitMs = this.#pragmas.busyMs;
    const data = sender.encode(body, undefined, this.zone);
    await this.#deps.beforeWrite(write);
    const extraMs = waitMs > this.#defaultWaitMs ? waitMs : 0;
    const options =
      write.timeoutMs && extraMs ? { ...write, timeoutMs: extraMs + commitTimeoutMs } : write;
    const call = { id: sender.nextId(), options, extraMs, isAbandoned: () => this.#isClosed };
    const { index, result } = await sendLongWrite<T>(this.#deps, call, data, { waitMs });
    this.#dataVersion?.onCommit(index);
    return result;
  }

  #writeOptions(requestId: WriteId | undefined): CommandOptions {
    const { write = {} } = this.#options;
    if (requestId === undefined) return write;
    return { ...write, ...(typeof requestId === "string" ? { requestId } : requestId) };
  }

  #batchDeps(requestId: WriteId | undefined): BatchDeps {
    return {
      hasRequestId: this.#writeOptions(requestId).requestId !== undefined,
      state: () => this.#state(),
      concernsTemporaries: ({ sql, createsTemporary }) =>
        createsTemporary || findTableUse(sql, this.droppedTemporaries) !== undefined,
      rewriteRead: (info) => this.#pragmas.showIn(hideInternal(info)),
      send: (body) => this.#send(body, requestId),
      begin: () => this.#begin("immediate", { mayBeDuplicate: true, requestId }),
      execute: (sql, params) => this.#execute(sql, params),
      commit: async (result) => (await this.#commit(result, requestId)).result,
    };
  }

  async #control(control: Control, requestId?: WriteId): Promise<PackedResult> {
    if (control.kind === "pragma") return this.#pragma(control.pragma);
    if (control.kind === "begin") await this.#begin(control.mode);
    else if ("name" in control) await this.#savepoint(control.kind, control.name, requestId);
    else if (control.kind === "commit") await this.#commitStatement(requestId);
    else if (this.#open === undefined && this.#failed === undefined)
      throw misuse("cannot rollback - no transaction is active");
    else this.end();
    return NO_RESULT;
  }

  async #begin(mode: TransactionMode, options?: BeginOptions): Promise<boolean> {
    if (this.#open !== undefined) throw misuse(NESTED);
    this.#open = { mode, savepoints: [], phase: READING };
    if (mode !== "immediate" || this.#options.isReadOnly) return false;
    try {
      this.#checkWritable();
      return await this.#lock(this.#open, options);
    } catch (error) {
      this.end();
      throw error;
    }
  }

  /** @returns true if the connection's request id has been applied */
  async #lock(open: OpenTransaction, options: BeginOptions = {}): Promise<boolean> {
    const { mayBeDuplicate, requestId, yieldable } = options;
    const { phase } = open;
    invariant(phase.name === "reading" || phase.name === "yieldable", "it is locked once");
    const leader = this.leader ?? new LeaderTransaction(this.#deps, this.#writeOptions(requestId));
    open.phase = { name: "waiting", leader };
    try {
      const { commandIndex, isDuplicate } = await leader.begin({
        state: this.#state(),
        waitMs: this.#pragmas.busyMs,
        zone: this.zone,
        yieldable,
      });
      // Its statements would run, and COMMIT would discard them and report success.
      if (isDuplicate && !mayBeDuplicate) throw fromRejection(KEY_REUSED);
      const hasMissedWrite = (open.readIndex ?? commandIndex) !== commandIndex;
      if (hasMissedWrite || (await open.snapshot?.isCurrent(leader, commandIndex)) === false) {
        throw new SqliteError(
          "SQLITE_BUSY_SNAPSHOT",
          "database is locked: another write has changed what this transaction read; roll back and retry, or use BEGIN IMMEDIATE",
        );
      }
      for (const sql of "pragmas" in phase ? phase.pragmas : [])
        await leader.execute("control", sql);
      for (const at of open.savepoints.keys()) await leader.execute("control", `SAVEPOINT s${at}`);
      releaseSnapshots(open);
      open.phase = yieldable
        ? { name: "yieldable", leader, pragmas: [] }
        : { name: "locked", leader, lockIndex: commandIndex };
      return isDuplicate;
    } catch (error) {
      this.#enter(open, READING);
      throw error;
    }
  }

  /** Stores the connection's state under the request id, so that a retry can continue with it. */
  #commitStatement(requestId: WriteId | undefined): Promise<Committed> {
    this.#pragmas.toggled.delete("defer_foreign_keys");
    return this.#commit(requestId === undefined ? undefined : this.#state(), requestId);
  }

  async #commit(result: unknown, requestId?: WriteId): Promise<Committed> {
    const open = this.#open;
    if (open === undefined) throw misuse("cannot commit - no transaction is active");
    try {
      if (open.phase.name === "lost") throw open.phase.failure;
      const options = this.#writeOptions(requestId);
      const needsEntry = await this.#needsEntry(open, options);
      const writer = this.#temporaries.hasCreated ? this.#writer : undefined;
      const left = writer && (await listTemporaries((sql) => writer.execute("statement", sql, [])));
      const receipt = needsEntry ? await this.leader?.commit(result, options) : undefined;
      this.#temporaries.onCommit(left);
      if (receipt !== undefined) this.#dataVersion?.onCommit(receipt.index);
      const position = open.snapshot?.position ?? NO_POSITION;
      this.end();
      return receipt ?? { ...position, durability: "local", replayed: false, result };
    } catch (error) {
      this.end();
      const { mode, savepoints } = open;
      this.#failed = mode === "savepoint" ? { mode, savepoints: savepoints.slice(0, 1) } : DEFERRED;
      throw error;
    }
  }

  /**
   * WG-11: a holder of the lock that has not written needs no entry, if the state that it read is
   * still the latest after a barrier. A deposed leader may have granted the lock on an old state.
   */
  async #needsEntry(open: OpenTransaction, { requestId, term }: CommandOptions): Promise<boolean> {
    const { phase } = open;
    if (phase.name !== "locked") return phase.name === "written";
    if (requestId !== undefined) return true;
    // The caller's snapshot is at the lock, and has followed a barrier.
    if (open.readIndex !== undefined) return false;
    if (term !== undefined) return true;
    open.snapshot = await this.#pin(false, AT_LEADER);
    return !LOCAL_RULES.isAtLock(open.snapshot, phase.lockIndex);
  }

  async #savepoint(
    kind: "savepoint" | "release" | "rollback to",
    name: string,
    requestId?: WriteId,
  ): Promise<void> {
    if (kind === "savepoint") this.#open ??= { mode: "savepoint", savepoints: [], phase: READING };
    if (kind === "rollback to") this.#restartIfLost(name);
    const { savepoints = [], mode, phase } = this.#open ?? {};
    const at = kind === "savepoint" ? savepoints.length : savepoints.lastIndexOf(name);
    if (at < 0) throw phase?.name === "lost" ? phase.failure : misuse(`no such savepoint: ${name}`);
    if (kind === "release" && at === 0 && mode === "savepoint")
      await this.#commitStatement(requestId);
    else await this.#sendSavepoint(`${kind.toUpperCase()} s${at}`);
    savepoints.length = at;
    if (kind !== "release") savepoints.push(name);
    if (kind !== "rollback to") return;
    this.#temporaries.onRollbackTo(at);
    this.#restartIfLost(name);
  }

  /** If the transaction turns out to be lost, its next statement or its commit reports that. */
  async #sendSavepoint(sql: string): Promise<void> {
    try {
      await this.#writer?.execute("control", sql);
    } catch (error) {
      if (!this.#recordLoss(toSqliteError(error))) throw error;
    }
  }

  async #pragma(pragma: Pragma): Promise<PackedResult> {
    const { name, argument } = pragma;
    const phase = this.#open?.phase;
    // As in SQLite, `foreign_keys` does not change within a transaction.
    if (argument !== undefined && (name !== "foreign_keys" || phase === undefined)) {
      const sql = `PRAGMA ${name} = ${isOn(argument)}`;
      if (isFlag(name) && phase?.name === "yieldable") phase.pragmas.push(sql);
      else if (isFlag(name)) await this.#writer?.execute("control", sql);
      this.#pragmas.set(name, argument);
    }
    return this.#pragmaResult(pragma);
  }

  #pragmaResult({ name, argument }: Pragma): PackedResult {
    const rows = [[BigInt(this.#pragmas.get(name))]];
    if (name === "busy_timeout") return [0, 0, ["timeout"], rows];
    return argument === undefined ? [0, 0, [name], rows] : NO_RESULT;
  }

  #checkWritable(): void {
    if (this.#options.isReadOnly || this.#pragmas.isQueryOnly || this.#open?.mode === "read")
      throw new SqliteError("SQLITE_READONLY", "attempt to write a readonly database");
  }

  #state(): ConnectionState {
    const { changes, lastInsertRowid } = this.#session;
    const toggled = [...this.#pragmas.toggled];
    return { changes, lastInsertRowid: String(lastInsertRowid), toggled };
  }

  /** Rolls back unless the transaction has committed. A running call must be a wait for the lock. */
  end(): void {
    if (this.#open !== undefined) {
      this.#enter(this.#open, READING);
      releaseSnapshots(this.#open);
    }
    this.#open = undefined;
    this.#failed = undefined;
    this.#temporaries.onEnd();
    this.#pragmas.toggled.delete("defer_foreign_keys");
  }
}

function releaseSnapshots(open: OpenTransaction): void {
  open.snapshot?.release();
  open.atYield?.release();
  open.snapshot = undefined;
  open.atYield = undefined;
}

function toSqliteError(error: unknown): unknown {
  if (error instanceof FailedStatement) return new SqliteError(error.code, error.message);
  if (!(error instanceof ReplicationError)) return error;
  if (error.details.verdict === LOCKED) return new SqliteError("SQLITE_BUSY", error.message);
  return fromRejection(error);
}

function misuse(message: string): SqliteError {
  return new SqliteError("SQLITE_ERROR", message);
}
