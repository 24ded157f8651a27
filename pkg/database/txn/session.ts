import type { Position } from "../../base/index.ts";
import type { ReadLevel, ReadOptions } from "../../replication/index.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";
import type { Activity, SessionClient } from "./activity.ts";
import { newCancelFlag } from "./cancel-flags.ts";
import { CANCEL, type CancelReason, TransactionError } from "./errors.ts";
import type { Lease } from "./locks/lease.ts";
import type { Lock } from "./locks/lock-modes.ts";
import { type AcquireOptions, LockOwner } from "./locks/lock-owner.ts";
import type { LockService } from "./locks/lock-service.ts";
import { NO_SNAPSHOT } from "./protocol.ts";
import { displayedStatement, type Registry } from "./registry.ts";
import { Transaction } from "./transaction.ts";

/**
 * Why a session is ended from outside: by an operator or user, by the idle timeout, or because it
 * lost a session-level lock.
 */
export type TerminateReason = "user" | "idle" | "lock_lost";

export interface SessionOptions extends SessionClient, Pick<ReadOptions, "timeoutMs" | "signal"> {
  /** Called after the cancel flag is set, to stop work that does not check it. */
  onCancel?(reason: CancelReason): void;
  /** Must roll back and close the session. A SQL connection is closed too. */
  onTerminate(reason: TerminateReason): void;
}

export interface SessionDeps {
  readonly id: string;
  readonly number: number;
  newId(): string;
  readonly lease: Lease;
  readonly registry: Registry;
  readonly clock: Clock;
  readonly timers: Timers;
  /** The server-wide statement timeout in milliseconds; 0 for none. */
  readonly statementTimeoutMs: number;
  lockService(wait: ReadOptions): Promise<LockService>;
  /** A read barrier at this level, after which the given log index and all before it are applied. */
  readPosition(level: ReadLevel, after: number, options: ReadOptions): Promise<Position>;
  /** Makes an applied position readable. */
  committed(at: Position): Promise<unknown>;
  catchUp(index: number, options: ReadOptions): Promise<unknown>;
}

/**
 * One client's sequence of transactions: a SQL connection, or a single Cypher transaction. It owns
 * the timeouts, the cancel flag, session-level locks and the entry in the registry.
 */
export class Session {
  /** Shared with worker threads. A `CANCEL` value ends the running statement. */
  readonly cancelFlag = newCancelFlag();
  /** Shown in the registry. */
  attributes: Activity["attributes"] = {};
  readonly #deps: SessionDeps;
  readonly #options: SessionOptions;
  readonly #startedMs: number;
  /** Of a SQL connection. Assigned when it is first needed. */
  #transactionId: string | undefined;
  #transaction: Transaction | undefined;
  #transactionStartedMs = 0;
  #statement = "";
  #statementStartedMs: number | null = null;
  #stateChangedMs: number;
  /** The start of the running statement in monotonic milliseconds; undefined if none runs. */
  #runningSinceMs: number | undefined;
  #cancelTimeout: Cancel | undefined;
  #cancelIdle: Cancel | undefined;
  /** Every snapshot includes this log index. */
  #observed = 0;
  #sessionLocks: LockOwner | undefined;
  #lockRequests = 0;
  /** How often each session-level lock was acquired. */
  readonly #lockCounts = new Map<string, number>();
  #isClosed = false;

  constructor(deps: SessionDeps, options: SessionOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#startedMs = deps.clock.wallMs();
    this.#stateChangedMs = this.#startedMs;
    deps.registry.add(deps.id, this);
  }

  /**
   * TX-10: each transaction of a SQL connection, and each pause between two, has its own id. A signal
   * for one that has ended thus cannot stop a later one.
   */
  get id(): string {
    if (this.#options.protocol !== "sql") return this.#deps.id;
    this.#transactionId ??= this.#deps.newId();
    return this.#transactionId;
  }

  /** Why the running statement was canceled, if it was. */
  get cancelReason(): CancelReason | undefined {
    const flag = Atomics.load(this.cancelFlag, 0);
    return flag === 0 ? undefined : CANCEL_REASONS.find((reason) => CANCEL[reason] === flag);
  }

  /** Starts a transaction. An earlier one that is still open is rolled back. */
  begin(): Transaction {
    void this.#transaction?.rollback();
    const transaction: Transaction = new Transaction({
      snapshot: (level) => this.snapshot(level),
      observe: (index) => this.#observe(index),
      catchUp: () => this.#deps.catchUp(this.#observed, this.#readOptions()),
      newOwner: () => this.#newOwner(this.id, undefined),
      checkCanceled: () => this.#checkCanceled(),
      onEnd: () => {
        if (this.#transaction !== transaction) return;
        this.#transaction = undefined;
        this.#transactionId = undefined;
      },
    });
    this.#transaction = transaction;
    this.#transactionStartedMs = this.#deps.clock.wallMs();
    return transaction;
  }

  /** A read barrier. A snapshot opened afterwards includes this session's commits and grants. */
  async snapshot(level: ReadLevel): Promise<Position> {
    const at = await this.readPosition(level);
    await this.#deps.committed(at);
    return at;
  }

  /**
   * The position that a statement must reflect. It is applied, but snapshots may still lack it.
   * @param seesOwnWrites - includes the writes of this node's other sessions
   */
  async readPosition(level: ReadLevel, seesOwnWrites = true): Promise<Position> {
    const observed = this.#observed;
    const at = await this.#deps.readPosition(level, observed, this.#readOptions(seesOwnWrites));
    // The observed index is beyond the leader's if a restore or an asynchronous failover lost it.
    if (at.index < observed && observed === this.#observed) this.#observed = at.index;
    return at;
  }

  /** Makes a write readable here. A follower may learn its result before it has applied it. */
  catchUp({ index }: Position): Promise<unknown> {
    return this.#deps.catchUp(index, this.#readOptions());
  }

  #readOptions(seesOwnWrites = false): ReadOptions {
    const { timeoutMs, signal } = this.#options;
    return { timeoutMs, signal, seesOwnWrites };
  }

  #observe(index: number): void {
    this.#observed = Math.max(this.#observed, index);
  }

  #checkCanceled(): void {
    if (this.#isClosed || this.cancelReason !== undefined) throw new TransactionError("canceled");
  }

  async #newOwner(label: string, onLost: (() => void) | undefined): Promise<LockOwner> {
    const { lease, number, clock, timers } = this.#deps;
    const service = await this.#deps.lockService(this.#readOptions());
    const { timeoutMs } = this.#options;
    return new LockOwner({
      service,
      lease,
      session: number,
      label,
      clock,
      timers,
      timeoutMs,
      onLost,
    });
  }

  /**
   * Marks the session active and starts the statement timeout.
   * @param timeoutMs - the client's own timeout; the server-wide one applies if it is shorter
   */
  startStatement(text: string, timeoutMs = 0): void {
    const { clock, timers, statementTimeoutMs } = this.#deps;
    this.endStatement(false);
    this.resume();
    if (this.#transaction === undefined) this.#transactionId = undefined;
    this.#statement = text;
    this.#runningSinceMs = clock.monotonicMs();
    this.#statementStartedMs = clock.wallMs();
    this.#stateChangedMs = this.#statementStartedMs;
    const ms = Math.min(timeoutMs || Infinity, statementTimeoutMs || Infinity);
    if (ms !== Infinity) this.#cancelTimeout = timers.after(ms, () => this.cancel("timeout"));
  }

  /** Stops the statement timeout and records the statement. Does nothing if none is running. */
  endStatement(isFailed: boolean): void {
    if (this.#runningSinceMs === undefined) return;
    const { clock, registry } = this.#deps;
    const ms = clock.monotonicMs() - this.#runningSinceMs;
    this.#runningSinceMs = undefined;
    this.#stateChangedMs = clock.wallMs();
    this.#cancelTimeout?.();
    this.#cancelTimeout = undefined;
    registry.record(this, this.#options.protocol, ms, isFailed);
    if (this.#transaction === undefined) this.#transactionId = undefined;
  }

  /** Terminates the session unless `resume` or `startStatement` is called in time; 0 never does. */
  idle(timeoutMs: number): void {
    this.resume();
    if (timeoutMs > 0 && !this.#isClosed)
      this.#cancelIdle = this.#deps.timers.after(timeoutMs, () => this.terminate("idle"));
  }

  resume(): void {
    this.#cancelIdle?.();
    this.#cancelIdle = undefined;
  }

  /** Interrupts the running statement, in a worker or in a lock wait. A commit in flight continues. */
  cancel(reason: CancelReason): void {
    Atomics.store(this.cancelFlag, 0, CANCEL[reason]);
    this.#transaction?.cancel();
    this.#sessionLocks?.cancel();
    this.#options.onCancel?.(reason);
  }

  /** Discards a cancel request that arrived too late for its statement. */
  clearCancel(): void {
    if (!this.#isClosed) Atomics.store(this.cancelFlag, 0, 0);
  }

  terminate(reason: TerminateReason): void {
    if (!this.#isClosed) this.#options.onTerminate(reason);
  }

  /**
   * Acquires a lock that outlasts transactions. It must be unlocked as often as it was acquired.
   * @returns false if `noWait` is set and the lock is unavailable
   * @throws TransactionError
   */
  async lock(lock: Lock, options: Pick<AcquireOptions, "timeoutMs" | "noWait">): Promise<boolean> {
    const count = this.#lockCounts.get(lockName(lock)) ?? 0;
    if (count === 0) {
      if (this.#lockCounts.size === 0)
        this.#sessionLocks = await this.#newOwner(this.#deps.id, () => this.terminate("lock_lost"));
      this.#checkCanceled();
      this.#lockRequests += 1;
      const request = { statement: this.#lockRequests, snapshot: NO_SNAPSHOT, isAdvisory: true };
      const owner = this.#sessionLocks as LockOwner;
      const response = await owner.acquire([lock], { ...options, ...request });
      if (response.kind === "busy") {
        if (this.#lockCounts.size === 0) void owner.release();
        return false;
      }
      this.#observe(response.index);
    }
    this.#lockCounts.set(lockName(lock), count + 1);
    return true;
  }

  /** @returns false if the session does not hold the lock */
  async unlock(lock: Lock): Promise<boolean> {
    const count = this.#lockCounts.get(lockName(lock)) ?? 0;
    if (count > 1) this.#lockCounts.set(lockName(lock), count - 1);
    else this.#lockCounts.delete(lockName(lock));
    if (count === 1) await this.#sessionLocks?.unlock(lock);
    return count > 0;
  }

  async unlockAll(): Promise<void> {
    this.#lockCounts.clear();
    await this.#sessionLocks?.release();
  }

  describe(): Activity {
    const { protocol, user, address, processId } = this.#options;
    const isInTransaction = this.#transaction !== undefined;
    const idleState = isInTransaction ? "idle in transaction" : "idle";
    const activeSinceMs = this.#runningSinceMs === undefined ? null : this.#statementStartedMs;
    return {
      id: this.id,
      sessionId: this.#deps.id,
      protocol,
      user,
      address,
      processId,
      state: this.#runningSinceMs === undefined ? idleState : "active",
      statement: displayedStatement(this.#statement),
      startedMs: this.#startedMs,
      transactionStartedMs: isInTransaction
        ? Math.min(this.#transactionStartedMs, activeSinceMs ?? Infinity)
        : activeSinceMs,
      statementStartedMs: this.#statementStartedMs,
      stateChangedMs: this.#stateChangedMs,
      attributes: this.attributes,
    };
  }

  /** Cancels the statement and releases all locks. Resolves when they are free. Idempotent. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.endStatement(true);
    this.resume();
    this.cancel(this.cancelReason ?? "closing");
    this.#deps.registry.remove(this.#deps.id);
    await Promise.all([this.#transaction?.rollback(), this.unlockAll()]);
  }
}

const CANCEL_REASONS = Object.keys(CANCEL) as readonly CancelReason[];

const lockName = ({ key, mode }: Lock): string => `${mode}:${key}`;
