import type { Position } from "../../base/index.ts";
import { type ReadLevel, type Receipt, ReplicationError } from "../../replication/index.ts";
import { TransactionError } from "./errors.ts";
import { TXN_LIMITS } from "./limits.ts";
import { countLocks, type LockSet } from "./locks/lock-modes.ts";
import type { AcquireOptions, LockOwner } from "./locks/lock-owner.ts";
import type { Propose } from "./locks/lock-service.ts";
import { type AcquireRequest, type Change, type CommitClaim, NO_SNAPSHOT } from "./protocol.ts";

/** The result of running a statement once, before any of it is visible. */
export interface Execution {
  /** The log index of the snapshot that was read. */
  readonly snapshot: number;
  /** The locks that the result depends on. Those already held cost nothing. */
  readonly locks: LockSet;
  /** Locks to take without waiting. If one is unavailable, the statement runs again with `busy`. */
  readonly noWait?: (Pick<AcquireRequest, "report"> & { readonly locks: LockSet }) | undefined;
  /** Present if the transaction commits with this execution: at COMMIT, or in autocommit. */
  readonly commit?: Commit | undefined;
}

export interface Commit {
  /** Undefined if the write set is empty. */
  readonly propose: Propose | undefined;
  /** The read set of a serializable transaction. */
  readonly reads?: CommitClaim["reads"];
}

export interface Attempt {
  /** 0 for the first execution. */
  readonly number: number;
  /** Why the previous execution was discarded; undefined if it only lacked a lock. */
  readonly cause: TransactionError | undefined;
  /** The keys that were unavailable to the previous execution's `noWait` request. */
  readonly busy: readonly string[];
}

/** A statement, or a COMMIT, whose caller has passed a read barrier (`Session.snapshot`). */
export interface Statement<E extends Execution> {
  /**
   * What `run` repeats on a newer snapshot after a conflict:
   * - `transaction`: everything, so even lost locks and a failed validation are recoverable.
   * - `statement`: this statement, as under READ COMMITTED.
   * - `none`: nothing, because the snapshot is fixed. It is called again only with `busy`.
   */
  readonly retry: "transaction" | "statement" | "none";
  /** In milliseconds; 0 for none. */
  readonly lockTimeoutMs: number;
  run(attempt: Attempt): Promise<E>;
  /** Frees an execution that will not be returned. */
  discard?(execution: E): void;
  /** Whether the state machine's refusal is a write conflict. Default: `VERSION_MISMATCH`. */
  isConflict?(refusal: ReplicationError): boolean;
  /** Whether, after this error, the transaction may release all its locks and run the statement again. */
  canRestart?(error: TransactionError): boolean;
}

export interface TransactionContext {
  /** A read barrier, which also covers the session's earlier commits and grants. */
  snapshot(level: ReadLevel): Promise<Position>;
  /** Makes later snapshots include this log index. */
  observe(index: number): void;
  /** Makes the observed log index readable, without a barrier. */
  catchUp(): Promise<unknown>;
  newOwner(): Promise<LockOwner>;
  /** @throws TransactionError `canceled` */
  checkCanceled(): void;
  onEnd(): void;
}

/** The decision on one execution. `again` means that it must be repeated. */
type Decision = { readonly again?: undefined; readonly receipt: Receipt | undefined } | Again;

interface Again {
  readonly again: true;
  readonly cause?: TransactionError | undefined;
  readonly busy?: readonly string[] | undefined;
}

const ACCEPTED: Decision = { receipt: undefined };

/**
 * The life cycle of a transaction in any language: snapshot, execute, lock, validate, retry, commit.
 * A statement runs first and locks afterwards. If a locked key has changed since the statement's
 * snapshot, the statement runs again while it holds the lock. One call at a time, except `cancel`
 * and `rollback`.
 */
export class Transaction {
  readonly #context: TransactionContext;
  #owner: LockOwner | undefined;
  #statement = 0;
  /** How often the running statement was repeated for a change that could not be proven. */
  #unprovenRetries = 0;
  #hasEnded = false;

  constructor(context: TransactionContext) {
    this.#context = context;
  }

  /**
   * Runs a statement until an execution holds all its locks and is still valid, and commits it if it
   * asks to. A commit releases all locks and ends the transaction.
   * @throws TransactionError, or the error of `run` or of the commit. The transaction stays open.
   */
  async execute<E extends Execution>(
    statement: Statement<E>,
  ): Promise<{ readonly execution: E; readonly receipt: Receipt | undefined }> {
    this.#statement += 1;
    this.#unprovenRetries = 0;
    let last: Again | undefined;
    for (let number = 0; number < TXN_LIMITS.attemptsMax; number += 1) {
      if (last !== undefined && statement.retry !== "none") await this.#renewSnapshot(last);
      this.#checkOpen();
      const attempt = { number, cause: last?.cause, busy: last?.busy ?? [] };
      let execution: E | undefined;
      try {
        execution = await statement.run(attempt);
        const decision = await this.#decide(statement, execution);
        if (!decision.again) return { execution, receipt: decision.receipt };
        last = decision;
      } catch (error) {
        if (execution !== undefined) statement.discard?.(execution);
        if (!(error instanceof TransactionError && statement.canRestart?.(error))) throw error;
        await this.releaseTo(0);
        last = { again: true, cause: error };
        continue;
      }
      statement.discard?.(execution);
    }
    throw last?.cause ?? new TransactionError("conflict");
  }

  #renewSnapshot({ cause }: Again): Promise<unknown> {
    return cause === undefined ? this.#context.catchUp() : this.#context.snapshot("LEADER");
  }

  async #decide<E extends Execution>(statement: Statement<E>, execution: E): Promise<Decision> {
    try {
      return await this.#lockAndCommit(statement, execution);
    } catch (error) {
      const cause = toTransactionError(error, statement);
      if (cause === undefined) throw error;
      if (statement.retry !== "transaction" || !RECOVERABLE.has(cause.kind)) throw cause;
      if (cause.kind === "lock_lost") await this.#owner?.release();
      return { again: true, cause };
    }
  }

  async #lockAndCommit<E extends Execution>(
    statement: Statement<E>,
    execution: E,
  ): Promise<Decision> {
    const { noWait, commit, locks, snapshot } = execution;
    const options = { statement: this.#statement, snapshot, timeoutMs: statement.lockTimeoutMs };
    if (noWait !== undefined) {
      const { report } = noWait;
      const again = await this.#lock(noWait.locks, { ...options, noWait: true, report }, statement);
      if (again !== undefined) return again;
    }
    // The usual commit takes its missing locks in the same request, and needs no other.
    const receipt = commit?.propose && (await this.#tryCommit(execution, commit.propose));
    if (receipt !== undefined) return { receipt };
    const again = await this.#lock(locks, options, statement);
    if (again !== undefined || commit === undefined) return again ?? ACCEPTED;
    if (commit.propose !== undefined) {
      const second = await this.#tryCommit(execution, commit.propose);
      return second === undefined ? { again: true } : { receipt: second };
    }
    const isConfirmed = (await this.#owner?.release(0, true)) ?? true;
    if (!isConfirmed) throw new TransactionError("lock_lost");
    this.#end();
    return ACCEPTED;
  }

  /** @returns undefined if the execution is still valid under the locks */
  async #lock(
    locks: LockSet,
    options: AcquireOptions,
    { retry }: Pick<Statement<Execution>, "retry">,
  ): Promise<Again | undefined> {
    if (countLocks(locks) === 0) return undefined;
    const owner = await this.#ownerOfLocks();
    const missing = owner.missing(locks);
    if (missing.length === 0) return undefined;
    const response = await owner.acquire(missing, options);
    if (response.kind === "busy") return { again: true, busy: response.keys };
    this.#context.observe(response.index);
    return this.#afterChange(response.change, retry);
  }

  /**
   * With a fixed snapshot, a change that cannot be proven is left to the version checks at commit.
   * So it is for a statement that generates new keys each time, which would otherwise never finish.
   */
  #afterChange(change: Change, retry: Statement<Execution>["retry"]): Again | undefined {
    if (retry === "none" && change === "written") throw new TransactionError("conflict");
    if (retry === "none" || change === "none") return undefined;
    if (change === "unknown") this.#unprovenRetries += 1;
    const isExhausted = change === "unknown" && this.#unprovenRetries > UNPROVEN_RETRIES_MAX;
    return isExhausted ? undefined : { again: true };
  }

  /** @returns undefined if a missing lock is unavailable, or its key has changed */
  async #tryCommit(execution: Execution, propose: Propose): Promise<Receipt | undefined> {
    const owner = await this.#ownerOfLocks();
    const { snapshot, commit } = execution;
    const claim = { statement: this.#statement, snapshot, reads: commit?.reads };
    try {
      const receipt = await owner.commit(execution.locks, claim, propose);
      this.#context.observe(receipt.index);
      this.#end();
      return receipt;
    } catch (error) {
      if (error instanceof ReplicationError && error.details.verdict === "contended") return;
      throw error;
    }
  }

  /**
   * Acquires locks that guard no result computed so far, such as table and advisory locks. Later
   * snapshots include the commits of their earlier holders.
   * @returns false if `noWait` is set and a lock is unavailable
   * @throws TransactionError
   */
  async lock(
    locks: LockSet,
    options: Pick<AcquireOptions, "timeoutMs" | "noWait" | "isAdvisory">,
  ): Promise<boolean> {
    const owner = await this.#ownerOfLocks();
    const missing = owner.missing(locks);
    if (missing.length === 0) return true;
    this.#statement += 1;
    const request = {
      ...options,
      statement: this.#statement,
      snapshot: NO_SNAPSHOT,
    };
    const response = await owner.acquire(missing, request);
    this.#statement += 1;
    if (response.kind === "granted") this.#context.observe(response.index);
    return response.kind === "granted";
  }

  async #ownerOfLocks(): Promise<LockOwner> {
    this.#owner ??= await this.#context.newOwner();
    this.#checkOpen();
    if (this.#owner.isLost) throw new TransactionError("lock_lost");
    return this.#owner;
  }

  #checkOpen(): void {
    if (this.#hasEnded) throw new TransactionError("canceled");
    this.#context.checkCanceled();
  }

  /** Returns a mark for `releaseTo`. */
  savepoint(): number {
    return this.#statement + 1;
  }

  /** Releases the locks acquired since the mark; all of them for 0. Never rejects. */
  async releaseTo(savepoint: number): Promise<void> {
    await this.#owner?.release(savepoint);
  }

  /** Ends a lock wait. */
  cancel(): void {
    this.#owner?.cancel();
  }

  /** Ends the transaction. Resolves when its locks are free; never rejects. Idempotent. */
  async rollback(): Promise<void> {
    if (this.#hasEnded) return;
    this.#end();
    this.cancel();
    await this.#owner?.release();
  }

  #end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#context.onEnd();
  }
}

const UNPROVEN_RETRIES_MAX = 2;

const RECOVERABLE: ReadonlySet<string> = new Set(["conflict", "serialization", "lock_lost"]);

function toTransactionError(
  error: unknown,
  { isConflict }: Pick<Statement<Execution>, "isConflict">,
): TransactionError | undefined {
  if (error instanceof TransactionError) return error;
  if (!(error instanceof ReplicationError)) return undefined;
  const { verdict } = error.details;
  if (verdict === "lost") return new TransactionError("lock_lost");
  if (verdict === "serialization") return new TransactionError("serialization");
  const isMismatch = isConflict?.(error) ?? error.code === "VERSION_MISMATCH";
  return isMismatch ? new TransactionError("conflict", error) : undefined;
}
