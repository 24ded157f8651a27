import { isDiskRefusal } from "../../../replication/driver/disk-conditions.js";
import type {
  ConnectionOptions,
  ConnectionResult,
  DirectProgress,
  SavedTransaction,
} from "../../api/connection.js";
import { fromRejection, sqliteCodeOf } from "../../errors.js";
import { lostTransaction } from "../../format/gate-protocol.js";
import type { TimeZone } from "../../format/time-zone.js";
import { toFailure } from "../../remote/protocol.js";
import { ReplicatedConnection } from "../../session/connection.js";
import { type Control, parseControl } from "../../session/control.js";
import type { ConnectionDeps } from "../../session/deps.js";
import { classify } from "../../sql/classify.js";
import { hasWritingCall } from "../../sql/writing-call.js";
import type { SqlParams } from "../../values.js";
import { unknownOutcome } from "../errors.js";
import { DRIVER_LIMITS } from "../limits.js";
import type {
  HandleOptions,
  SavedSession,
  SessionResponse,
  SessionState,
  StatementRequest,
} from "../protocol.js";
import { acrossOutage, isRefusal } from "./outage.js";
import { hasCommitted } from "./resolve-commit.js";
import type { LockHolder, ThreadLock } from "./thread-lock.js";

const NO_RESULT: ConnectionResult = { columns: [], rows: [], changes: 0, lastInsertRowid: 0n };
const always = (): boolean => true;

/** In the node's thread: the connection of one handle, which sends one call at a time. */
export class DriverSession implements LockHolder {
  /** Identifies the next statement, if the client chooses the request ids. */
  request: StatementRequest | undefined;
  readonly #deps: ConnectionDeps;
  readonly #write: ConnectionOptions["write"];
  readonly #lock: ThreadLock;
  readonly #options: HandleOptions;
  readonly #connection: ReplicatedConnection;
  /** Defined while a plain BEGIN holds the lock, and its transaction has not written. */
  #early: { readonly hasRead: boolean; readonly hasBarrier?: boolean } | undefined;
  /** Undefined during a call. */
  #idleSinceMs: number | undefined;
  #yielding: Promise<void> | undefined;
  #ending: Promise<void> | undefined;

  constructor(
    deps: ConnectionDeps,
    lock: ThreadLock,
    options: HandleOptions,
    write?: ConnectionOptions["write"],
  ) {
    const { isReadOnly, busyMs, hasForeignKeys } = options;
    this.#deps = deps;
    this.#write = write;
    this.#lock = lock;
    this.#options = options;
    this.#connection = new ReplicatedConnection(deps, { isReadOnly, write });
    this.#connection.restore({
      ...this.#connection.save(),
      busyMs,
      toggled: hasForeignKeys ? [] : ["foreign_keys"],
    });
  }

  execute(
    sql: string,
    params: SqlParams,
    zone?: TimeZone,
    rowsMax?: number,
    progress?: DirectProgress,
  ): Promise<SessionResponse> {
    this.#connection.zone = zone;
    this.#connection.continueAfter(progress);
    const { request } = this;
    return this.#respond(() =>
      request?.isRepeated
        ? this.#repeat(sql, params, request, rowsMax)
        : this.#execute(sql, params, rowsMax),
    );
  }

  get isDirect(): boolean {
    return this.#connection.direct !== undefined;
  }

  get transaction(): SessionState["transaction"] {
    return this.#state().transaction;
  }

  save(): SavedSession {
    return { connection: this.#connection.save(), transaction: this.#connection.transaction };
  }

  /** Continues the session of a node that has gone. */
  resume({ connection, transaction }: SavedSession): void {
    this.#connection.restore(connection);
    const failure = fromRejection(lostTransaction("the node's process has ended"));
    if (transaction !== undefined) this.#connection.reopen(failure, transaction);
  }

  confirm(): Promise<SessionResponse> {
    return this.#respond(async () => {
      this.#early &&= { hasRead: true };
      await acrossOutage(this.#deps, always, () => this.#connection.confirmLock());
      return NO_RESULT;
    });
  }

  /** This and `endRead` take effect at once, because the client does not wait for a response. */
  markRead(): void {
    this.#early &&= { hasRead: true };
    this.#connection.markConfirmed();
    this.#idleSinceMs = this.#deps.clock.monotonicMs();
  }

  endRead(): void {
    const end = (): void => {
      this.#connection.rollBackNow();
      this.#releaseIfUnused();
    };
    if (this.#yielding === undefined) end();
    else this.#ending = this.#yielding.then(end);
  }

  describe(sql: string): Promise<SessionResponse> {
    return this.#respond(() => this.#connection.describeOnLeader(sql));
  }

  async close(): Promise<void> {
    await this.#connection.close();
    this.#releaseIfUnused();
  }

  yieldLock(idleMs: number): Promise<void> | undefined {
    const sinceMs = this.#idleSinceMs ?? Number.POSITIVE_INFINITY;
    if (this.#early === undefined || this.#deps.clock.monotonicMs() - sinceMs < idleMs) return;
    // After a failure the transaction keeps the lock, or reports its loss at the next statement.
    const settle = (): void => {
      this.#yielding = undefined;
      this.#releaseIfUnused();
    };
    this.#yielding ??= this.#connection.yieldLock(this.#early.hasRead).then(settle, settle);
    return this.#yielding;
  }

  async #respond(run: () => Promise<ConnectionResult>): Promise<SessionResponse> {
    this.#idleSinceMs = undefined;
    await (this.#yielding ?? this.#ending);
    try {
      return { value: await run(), state: this.#state() };
    } catch (error) {
      return { ...toFailure(error), state: this.#state() } as SessionResponse;
    } finally {
      this.#idleSinceMs = this.#deps.clock.monotonicMs();
      this.#releaseIfUnused();
    }
  }

  /** DL-1: runs a statement that the previous node may have committed. */
  async #repeat(
    sql: string,
    params: SqlParams,
    { id }: StatementRequest,
    rowsMax?: number,
  ): Promise<ConnectionResult> {
    const control = parseControl(sql);
    const { transaction } = this.#connection;
    if (transaction !== undefined && commits(control, transaction)) {
      const resolved = hasCommitted(this.#deps, { ...this.#write, requestId: id });
      const isCommitted = await resolved.catch(async (error: unknown) => {
        await this.#connection.execute("COMMIT").catch(() => {});
        throw error;
      });
      // This only ends the session's record of the transaction.
      if (isCommitted) return this.#connection.execute("ROLLBACK");
    }
    try {
      return await this.#execute(sql, params, rowsMax);
    } catch (error) {
      const isWrite = transaction === undefined && !control && !classify(sql).isReadOnly;
      // A refusal of this attempt says nothing about the first one.
      throw isWrite && isRefusal(error) ? unknownOutcome(error) : error;
    }
  }

  /** Waits for the other handles of the thread if the statement needs the lock, and then runs it. */
  async #execute(sql: string, params: SqlParams, rowsMax?: number): Promise<ConnectionResult> {
    const { isAutocommit, hasFailed } = this.#connection;
    const { isQueryOnly, busyMs } = this.#connection.save();
    const { isReadOnly, isBlocking } = this.#options;
    const control = parseControl(sql);
    const mode = control?.kind === "begin" && isAutocommit ? control.mode : undefined;
    const writes = control === undefined && !classify(sql).isReadOnly;
    if (control === undefined)
      this.#early &&= writes || hasWritingCall(sql) ? undefined : { hasRead: true };
    if (!isReadOnly && !isQueryOnly && !hasFailed && this.#lock.holder !== this) {
      if (mode === "deferred" && this.#lock.holder === undefined) return this.#beginWithLock();
      // A write in autocommit waits for the lock, but does not keep it.
      const nextHolder = writes && isAutocommit ? undefined : this;
      if (writes || mode === "immediate") await this.#lock.acquire(nextHolder, busyMs, isBlocking);
    }
    try {
      return await this.#run(sql, params, rowsMax);
    } catch (error) {
      const isCommit = control !== undefined && !isAutocommit && this.#connection.isAutocommit;
      throw isCommit ? this.#commitError(error) : error;
    }
  }

  async #beginWithLock(): Promise<ConnectionResult> {
    await this.#lock.acquire(this, 0, false);
    try {
      const barrier = this.#passEarlyBarrier();
      await acrossOutage(this.#deps, always, () => this.#connection.beginLazily());
      this.#early = { hasRead: false, hasBarrier: await barrier };
      return NO_RESULT;
    } catch {
      // A plain BEGIN cannot fail in SQLite, and libraries do not recover if it does. The first
      // statement that needs the lock or the cluster reports the cause.
      return this.#run("BEGIN", []);
    }
  }

  /**
   * WG-11 needs a barrier after the start of the transaction, not after the grant. A follower saves a
   * round trip by requesting both at once. @returns false if the first read needs its own barrier
   */
  #passEarlyBarrier(): Promise<boolean> | false {
    const { replicator, withReaders } = this.#deps;
    if (!this.#options.isBlocking || replicator.leaderId() === replicator.nodeId()) return false;
    const options = { level: "LEADER", timeoutMs: DRIVER_LIMITS.earlyBarrierMs } as const;
    return withReaders(options, async () => true).catch(() => false);
  }

  #run(sql: string, params: SqlParams, rowsMax?: number): Promise<ConnectionResult> {
    const connection = this.#connection;
    const { isAutocommit, lockIndex } = connection;
    // A commit with a request id is logged, even if its transaction has not written.
    const requestId = lockIndex === undefined ? this.request?.id : undefined;
    return acrossOutage(
      this.#deps,
      () => connection.isAutocommit === isAutocommit,
      () => connection.execute(sql, params, requestId, rowsMax),
    );
  }

  /** A failed commit ends the transaction, also after errors with which SQLite keeps it open. */
  #commitError(error: unknown): unknown {
    if (isRefusal(error) && !isDiskRefusal(error)) return lostTransaction(error.message);
    if (sqliteCodeOf(error) === "SQLITE_CONSTRAINT_FOREIGNKEY")
      this.#connection.reopen(fromRejection(lostTransaction("its commit violated a foreign key")));
    return error;
  }

  #releaseIfUnused(): void {
    if (this.#connection.holdsLock) return;
    this.#early = undefined;
    this.#lock.release(this);
  }

  #state(): SessionState {
    const { isAutocommit, hasFailed, holdsLock, lockIndex } = this.#connection;
    const { changes, lastInsertRowid } = this.#connection.save();
    const open = holdsLock ? "locked" : hasFailed ? "failed" : "deferred";
    return {
      transaction: isAutocommit ? "none" : open,
      lockIndex,
      isYieldable: this.#early !== undefined,
      hasBarrier: this.#early?.hasBarrier === true,
      direct: this.#early === undefined ? this.#connection.direct : undefined,
      changes,
      lastInsertRowid: BigInt(lastInsertRowid),
    };
  }
}

function commits(control: Control | undefined, { mode, savepoints }: SavedTransaction): boolean {
  if (control?.kind !== "release") return control?.kind === "commit";
  return mode === "savepoint" && savepoints.lastIndexOf(control.name) === 0;
}
