import { isDiskRefusal } from "../../../replication/core/disk-conditions.ts";
import type { ConnectionOptions, ConnectionResult } from "../../api/connection.ts";
import { fromRejection, sqliteCodeOf } from "../../errors.ts";
import { lostTransaction } from "../../format/gate-protocol.ts";
import { toFailure } from "../../remote/protocol.ts";
import { ReplicatedConnection } from "../../session/connection.ts";
import { parseControl } from "../../session/control.ts";
import type { ConnectionDeps } from "../../session/deps.ts";
import { NO_RESULT } from "../../session/results.ts";
import { classify } from "../../sql/classify.ts";
import type { SqlParams } from "../../values.ts";
import { unknownOutcome } from "../errors.ts";
import { DRIVER_LIMITS } from "../limits.ts";
import type {
  HandleOptions,
  SavedSession,
  SessionResponse,
  SessionState,
  StatementOptions,
} from "../protocol.ts";
import { acrossOutage, isRefusal } from "./outage.ts";
import { hasCommitted } from "./resolve-commit.ts";
import type { LockHolder, ThreadLock } from "./thread-lock.ts";

/** In the node's thread: the connection of one handle, which sends one call at a time. */
export class DriverSession implements LockHolder {
  readonly #deps: ConnectionDeps;
  readonly #write: ConnectionOptions["write"];
  readonly #lock: ThreadLock;
  readonly #options: HandleOptions;
  readonly #connection: ReplicatedConnection;
  #lastCall: Promise<void> | undefined;
  /** Undefined during a call. */
  #idleSinceMs: number | undefined;
  /** See `SessionState.hasBarrier`. */
  #hasBarrier = false;
  /** Defined during a plain BEGIN. `cancelled`: a write has asked for the lock. */
  #begin: "waiting" | "cancelled" | undefined;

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

  async execute(
    sql: string,
    params: SqlParams,
    options: StatementOptions = {},
  ): Promise<SessionResponse> {
    const { zone, progress, request } = options;
    this.#connection.zone = zone;
    this.#connection.continueAfter(progress);
    const run = (): Promise<ConnectionResult> => this.#execute(sql, params, options);
    const response = await this.#respond(
      request?.isRepeated ? () => this.#repeat(request.id, run) : run,
    );
    if (request === undefined) return response;
    const { transaction } = this.#connection;
    return { ...response, saved: { connection: this.#connection.save(), transaction } };
  }

  /** Continues the session of a node that has gone. */
  resume({ connection, transaction }: SavedSession): void {
    this.#connection.restore(connection);
    const failure = fromRejection(lostTransaction("the node's process has ended"));
    if (transaction !== undefined) this.#connection.reopen(failure, transaction);
  }

  /** This and `endRead` take effect at once, because the client does not wait for a response. */
  markRead(index: number): void {
    this.#connection.markRead(index);
    this.#idleSinceMs = this.#deps.clock.monotonicMs();
  }

  endRead(): void {
    this.#connection.end();
    this.#releaseIfUnused();
  }

  describe(sql: string): Promise<SessionResponse> {
    return this.#respond(() => this.#connection.describeOnLeader(sql));
  }

  async settle(): Promise<SessionResponse> {
    await this.#lastCall;
    return this.#respond(async () => NO_RESULT);
  }

  async close(): Promise<void> {
    await this.#connection.close();
    this.#releaseIfUnused();
  }

  async yieldLock(idleMs: number): Promise<boolean> {
    const connection = this.#connection;
    const nowMs = this.#deps.clock.monotonicMs();
    const isReader = this.#begin !== undefined || connection.phase === "yieldable";
    if (!isReader || nowMs - (this.#idleSinceMs ?? nowMs) < idleMs) return isReader;
    if (this.#begin !== undefined) {
      this.#begin = "cancelled";
      if (connection.phase === "waiting") connection.leader?.end();
    } else await connection.yieldLock();
    if (this.#idleSinceMs !== undefined) this.#releaseIfUnused();
    return true;
  }

  async #respond(run: () => Promise<ConnectionResult>): Promise<SessionResponse> {
    const ended = Promise.withResolvers<void>();
    this.#lastCall = ended.promise;
    this.#idleSinceMs = undefined;
    this.#hasBarrier = false;
    try {
      return { value: await run(), state: this.state };
    } catch (error) {
      return { ...toFailure(error), state: this.state } as SessionResponse;
    } finally {
      this.#idleSinceMs = this.#deps.clock.monotonicMs();
      this.#releaseIfUnused();
      ended.resolve();
    }
  }

  /** DL-1: runs a statement that the previous node may have committed. */
  async #repeat(
    requestId: string,
    run: () => Promise<ConnectionResult>,
  ): Promise<ConnectionResult> {
    const connection = this.#connection;
    // A refusal of this attempt says nothing about the first one.
    if (connection.isAutocommit)
      return run().catch((error: unknown) => {
        throw isRefusal(error) ? unknownOutcome(error) : error;
      });
    const resolved = hasCommitted(this.#deps, { ...this.#write, requestId });
    const isCommitted = await resolved.catch(async (error: unknown) => {
      await connection.execute("COMMIT").catch(() => {});
      throw error;
    });
    // ROLLBACK only ends the session's record of the transaction.
    return isCommitted ? connection.execute("ROLLBACK") : run();
  }

  /** Waits for the other handles of the thread if the statement needs the lock, and then runs it. */
  async #execute(sql: string, params: SqlParams, { rowsMax, request }: StatementOptions) {
    const connection = this.#connection;
    const { isAutocommit, phase } = connection;
    const { isQueryOnly, busyMs } = connection.save();
    const { isReadOnly, isBlocking } = this.#options;
    const control = parseControl(sql);
    const mode = control?.kind === "begin" && isAutocommit ? control.mode : undefined;
    const writes = control === undefined && !classify(sql).isReadOnly;
    if (!isReadOnly && !isQueryOnly && phase !== "lost" && this.#lock.holder !== this) {
      if (mode === "deferred" && this.#lock.holder === undefined) return this.#beginWithLock();
      // A write in autocommit waits for the lock, but does not keep it.
      const nextHolder = writes && isAutocommit ? undefined : this;
      if (writes || mode === "immediate") await this.#lock.acquire(nextHolder, busyMs, isBlocking);
    }
    // A commit with a request id is logged, even if its transaction has not written.
    const requestId = phase === "locked" ? undefined : request?.id;
    const attempt = () => connection.execute(sql, params, requestId, rowsMax);
    try {
      return await acrossOutage(
        this.#deps,
        attempt,
        () => connection.isAutocommit === isAutocommit,
      );
    } catch (error) {
      const isCommit = control !== undefined && !isAutocommit && connection.isAutocommit;
      throw isCommit ? this.#commitError(error) : error;
    }
  }

  async #beginWithLock(): Promise<ConnectionResult> {
    const connection = this.#connection;
    const { readsWithoutLeader: isOptional = false, replicator } = this.#deps;
    if (isOptional && replicator.leaderId() === null) return connection.execute("BEGIN");
    // HA-51: a primary that has lost its standby grants no lock, but can serve the reads.
    const isBlocked = (): boolean =>
      !isOptional && replicator.leaderId() === replicator.nodeId() && !replicator.isLeader();
    if (isBlocked() && (await this.#passBarrier(DRIVER_LIMITS.earlyBarrierMs)) && isBlocked())
      return connection.execute("BEGIN");
    const yieldable = { isOptional, onRequest: () => void this.yieldLock(0) };
    const mayWait = (): boolean => !isOptional && this.#begin === "waiting";
    this.#begin = "waiting";
    await this.#lock.acquire(this, 0, false);
    try {
      const barrier = this.#passEarlyBarrier();
      await acrossOutage(this.#deps, () => connection.beginYieldable(yieldable), mayWait);
      const hasBarrier = await barrier;
      // At such a level, the first read would not wait for the writes that precede the lock.
      if (isOptional && !connection.leader?.hasCaughtUp)
        await this.#passBarrier(this.#deps.commitTimeoutMs);
      if (this.#begin !== "waiting") await connection.yieldLock();
      this.#hasBarrier = hasBarrier && connection.leader?.hasCaughtUp === true;
      return NO_RESULT;
    } catch {
      // A plain BEGIN cannot fail in SQLite, and libraries do not recover if it does. The first
      // statement that needs the lock or the cluster reports the cause.
      return await connection.execute("BEGIN");
    } finally {
      this.#begin = undefined;
    }
  }

  /**
   * WG-11 needs a barrier after the start of the transaction, not after the grant. A follower saves a
   * round trip by requesting both at once. @returns false if the first read needs its own barrier
   */
  #passEarlyBarrier(): Promise<boolean> | false {
    const { replicator } = this.#deps;
    if (!this.#options.isBlocking || replicator.leaderId() === replicator.nodeId()) return false;
    return this.#passBarrier(DRIVER_LIMITS.earlyBarrierMs);
  }

  #passBarrier(timeoutMs: number): Promise<boolean> {
    return this.#deps
      .withReaders({ level: "LEADER", timeoutMs }, async () => true)
      .catch(() => false);
  }

  /** A failed commit ends the transaction, also after errors with which SQLite keeps it open. */
  #commitError(error: unknown): unknown {
    if (isRefusal(error) && !isDiskRefusal(error)) return lostTransaction(error.message);
    if (sqliteCodeOf(error) === "SQLITE_CONSTRAINT_FOREIGNKEY")
      this.#connection.reopen(fromRejection(lostTransaction("its commit violated a foreign key")));
    return error;
  }

  #releaseIfUnused(): void {
    if (this.#connection.leader === undefined) this.#lock.release(this);
  }

  get state(): SessionState {
    const { phase, readIndex, direct, transaction, droppedTemporaries } = this.#connection;
    const { changes, lastInsertRowid } = this.#connection.save();
    return {
      transaction: phase,
      readIndex,
      hasBarrier: this.#hasBarrier,
      savepoints: transaction?.mode === "savepoint" ? transaction.savepoints : undefined,
      direct,
      droppedTemporaries,
      changes,
      lastInsertRowid: BigInt(lastInsertRowid),
    };
  }
}
