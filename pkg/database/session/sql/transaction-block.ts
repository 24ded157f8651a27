import type { RowCommand } from "../../../storage/index.ts";
import type { SqlError } from "../../sql/index.ts";
import { rowKey } from "../../txn/coordinator/row-footprint.ts";
import { CANCEL, type Execution, keyspaceKey, type Transaction } from "../../txn/index.ts";
import { INLINE_LIMITS } from "../inline/limits.ts";
import { canceled, unwrap, workerLost } from "./errors.ts";
import { SQL_LIMITS } from "./limits.ts";
import type { History, SqlExecuted, SqlWriting, TransactionRef } from "./protocol.ts";
import { commandOf } from "./row-steps.ts";
import type { SqlPlace } from "./sql-threads.ts";
import { WriteBuffer } from "./write-buffer.ts";

/** Where a call goes. */
export interface Route {
  readonly worker: SqlPlace;
  readonly transaction: TransactionRef | undefined;
}

/** The isolation level of a transaction that reads one snapshot throughout. */
export interface FixedSnapshot {
  readonly isSerializable: boolean;
  /** The client sent no BEGIN, so the first statement may still move to a newer snapshot. */
  readonly isImplicit: boolean;
}

interface Savepoint {
  readonly number: number;
  /** Marks for `Transaction.releaseTo` and `WriteBuffer.truncate`. */
  readonly locks: number;
  readonly writes: number;
  readonly needsLocks: boolean;
}

/**
 * A transaction of several statements. It is pinned to a worker only once it needs state there: a
 * fixed snapshot, or uncommitted writes for a statement that does not run on the calling thread.
 */
export class TransactionBlock {
  readonly transaction: Transaction;
  readonly startedMs: number;
  /** Undefined under READ COMMITTED. */
  fixed: FixedSnapshot | undefined;
  /** It has written, or holds more than ACCESS SHARE locks for its queries. */
  needsLocks = false;
  hasNotices = false;
  readonly #id: number;
  readonly #pick: () => SqlPlace;
  readonly #writes = new WriteBuffer();
  readonly #savepoints: Savepoint[] = [];
  #reads = new Set<string>();
  #lastSavepoint = 0;
  #worker: SqlPlace | undefined;
  #accepted = 0;
  #hasSnapshot = false;
  /** The log index that the last accepted execution read; undefined before the first. */
  #snapshot: number | undefined;
  /** Why no further statement can run. */
  #failure: SqlError | undefined;

  constructor(transaction: Transaction, id: number, startedMs: number, pick: () => SqlPlace) {
    this.transaction = transaction;
    this.startedMs = startedMs;
    this.#id = id;
    this.#pick = pick;
  }

  /** Whether the next statement takes a new snapshot, and so needs a read barrier. */
  get takesSnapshot(): boolean {
    return !this.#hasSnapshot;
  }

  /** Whether the next statement can be repeated on a newer snapshot after a conflict. */
  get canRepeatStatement(): boolean {
    return this.fixed === undefined || (this.fixed.isImplicit && this.#snapshot === undefined);
  }

  get isPinned(): boolean {
    return this.#worker !== undefined;
  }

  /** Makes the next call take a new snapshot, even if the transaction has a fixed one. */
  renewSnapshot(): void {
    this.#hasSnapshot = false;
  }

  get hasWrites(): boolean {
    return this.#writes.length > 0;
  }

  /** Whether the next statement may run on the calling thread, where it sees no uncommitted rows. */
  get allowsInline(): boolean {
    const isFree = !this.isPinned && this.fixed === undefined && this.#failure === undefined;
    return isFree && this.#writes.length < INLINE_LIMITS.statementsMax;
  }

  /** SQ-22: whether such an execution stands. With `hasWrites`, it must have tracked its reads. */
  admitsInline(result: SqlExecuted | SqlWriting): boolean {
    const keys = new Set(result.reads);
    if ("writes" in result) {
      const { writes, failure } = result;
      if (writes === undefined || !this.#writes.hasRoomFor(writes)) return false;
      if (failure !== undefined) return !this.hasWrites;
      for (const step of [...writes.rows, ...writes.guards])
        keys.add("key" in step ? rowKey(step.space, step.key) : keyspaceKey(step.space));
    }
    return !this.#writes.intersects(keys);
  }

  /**
   * @param needsWrites - whether the call reads or adds to the transaction's uncommitted rows
   * @throws SqlError if the transaction has lost its snapshot or its writes
   */
  route(needsWrites: boolean): Route {
    this.#checkUsable();
    const isNew = this.#worker === undefined;
    const worker = this.#worker ?? this.#pick();
    if (isNew && !needsWrites && this.fixed === undefined)
      return { worker, transaction: undefined };
    if (isNew) worker.held += 1;
    this.#worker = worker;
    const isRenewed = !this.#hasSnapshot;
    this.#hasSnapshot = this.fixed !== undefined;
    const history = isNew ? this.#history() : undefined;
    return { worker, transaction: { ...this.#ref(), history, isRenewed } };
  }

  #history(): History {
    const marks = this.#savepoints;
    const before = marks.flatMap(({ number, writes }, at) => [
      ...this.#writes.slice(marks[at - 1]?.writes, writes),
      number,
    ]);
    return [...before, ...this.#writes.slice(marks.at(-1)?.writes)];
  }

  #ref(): TransactionRef {
    return { id: this.#id, accepted: this.#accepted };
  }

  #checkUsable(): void {
    if (this.#worker?.isLost) this.lose(workerLost());
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Records what an execution has read, now that its client sees the result. */
  acceptReads({ snapshot, reads = [] }: SqlExecuted): void {
    this.#snapshot = snapshot;
    if (!this.fixed?.isSerializable) return;
    for (const key of reads) this.#reads.add(key);
    if (this.#reads.size > SQL_LIMITS.readKeysMax)
      this.#reads = new Set([...this.#reads].map(widen));
  }

  /** @param execution - its cursor id */
  acceptWrites(execution: number, { writes, locks, noWait, hasNotices }: SqlWriting): void {
    this.#accepted = execution;
    this.#writes.add(writes);
    this.hasNotices ||= hasNotices;
    this.needsLocks ||=
      this.#writes.length > 0 || noWait !== undefined || Object.keys(locks).length > 0;
  }

  /** The read set to validate at commit, if the transaction is serializable. */
  get reads(): NonNullable<Execution["commit"]>["reads"] {
    if (this.#reads.size === 0 || this.#snapshot === undefined) return undefined;
    return { keys: [...this.#reads], snapshot: this.#snapshot };
  }

  /** The whole write set; null if it is empty. */
  async command(): Promise<RowCommand | null> {
    if (this.#writes.length === 0) return null;
    this.#checkUsable();
    const copy = this.#writes.merged();
    if (copy !== undefined) return commandOf(copy) ?? null;
    return unwrap(await (this.#worker as SqlPlace).call("changes", this.#ref()));
  }

  /** @returns the savepoint's number */
  async savepoint(): Promise<number> {
    this.#checkUsable();
    this.#lastSavepoint += 1;
    const number = this.#lastSavepoint;
    if (this.#worker !== undefined)
      unwrap(await this.#worker.call("savepoint", this.#ref(), number));
    const { needsLocks } = this;
    const locks = this.transaction.savepoint();
    this.#savepoints.push({ number, locks, writes: this.#writes.length, needsLocks });
    return number;
  }

  /** Later writes and locks now belong to the enclosing savepoint. */
  releaseSavepoint(number: number): void {
    this.#savepoints.length = this.#savepoints.findIndex((one) => one.number === number);
    this.#worker?.tell("releaseSavepoint", this.#ref(), number);
  }

  async rollBackTo(number: number): Promise<void> {
    this.#checkUsable();
    const at = this.#savepoints.findIndex((one) => one.number === number);
    const { locks, writes, needsLocks } = this.#savepoints[at] as Savepoint;
    this.#savepoints.length = at + 1;
    if (this.#worker !== undefined)
      unwrap(await this.#worker.call("rollBackTo", this.#ref(), number));
    this.#writes.truncate(writes);
    this.needsLocks = needsLocks;
    await this.transaction.releaseTo(locks);
  }

  /** After a failed statement only a rollback can follow, so its locks need not wait for that. */
  abort(): Promise<void> {
    const savepoint = this.#savepoints.at(-1);
    if (savepoint === undefined) this.#unpin();
    return this.transaction.releaseTo(savepoint?.locks ?? 0);
  }

  /** Closes the snapshot of an idle READ COMMITTED transaction. */
  rest(): void {
    this.#worker?.tell("rest", this.#id);
  }

  /** The state on the worker is gone. A transaction that needs none of it continues. */
  lose(cause: SqlError): void {
    if (this.#hasSnapshot || this.#writes.length > 0) this.#failure ??= cause;
    this.#unpin();
  }

  /** Resolves when the locks are free. Idempotent. */
  end(): Promise<void> {
    this.#failure ??= canceled(CANCEL.closing);
    this.#unpin();
    return this.transaction.rollback();
  }

  #unpin(): void {
    const worker = this.#worker;
    this.#worker = undefined;
    if (worker === undefined) return;
    worker.held -= 1;
    worker.tell("end", this.#id);
  }
}

/** Replaces the key of a row by that of its keyspace. */
function widen(key: string): string {
  const end = key.indexOf("\0");
  return end < 0 ? key : keyspaceKey(key.slice(0, end));
}
