/**
 * The reference for Cypher: READ COMMITTED with exclusive write locks, over a map from keys to
 * numbers. A statement runs atomically on the committed state plus its transaction's writes. If it
 * needs a lock that another transaction holds, it has no effect and runs again after the release.
 *
 * Statements take only the locks that the guarantees require. A server may lock more, because the
 * judge accepts any delay of a statement that waited.
 */

import {
  CONSTRAINT_VIOLATION,
  type Database,
  DEADLOCK,
  OK,
  type PendingCall,
  type Result,
  rowsResult,
  type Schedule,
  type Step,
} from "./schedule.ts";

export interface ModelView {
  get(key: string): number | undefined;
  /** The keys that start with the prefix. */
  keys(prefix: string): string[];
  /** Holds the lock until the transaction ends. Locks and keys have separate namespaces. */
  lock(name: string): void;
  /** The value `undefined` deletes the key. */
  set(key: string, value: number | undefined): void;
  /** Adds a key that starts with the prefix and differs from every other key. */
  insert(prefix: string): void;
}

export type ModelStatement = (
  view: ModelView,
) => readonly (readonly unknown[])[] | typeof CONSTRAINT_VIOLATION | undefined;

type Writes = Map<string, number | undefined>;

interface Waiter {
  readonly step: Step;
  readonly resolve: (result: Result) => void;
  holder?: number;
}

/** The transaction that runs setup and inspection statements. */
const OBSERVER = -1;

export class LockModel implements Database {
  readonly #committed: Writes = new Map();
  /** The write sets of the explicit transactions that are open. */
  readonly #writes = new Map<number, Writes>();
  readonly #holders = new Map<string, number>();
  readonly #waiters = new Map<number, Waiter>();
  #insertions = 0;

  async reset(schedule: Schedule): Promise<void> {
    this.#committed.clear();
    for (const step of schedule.setup) await this.execute(OBSERVER, step);
  }

  execute(transaction: number, step: Step): Promise<Result> {
    return new Promise((resolve) => {
      this.#waiters.set(transaction, { step, resolve });
      while (this.#resumeOne());
    });
  }

  async settle(pending: () => readonly PendingCall[]): Promise<void> {
    const finished = pending().filter(({ transaction }) => !this.#waiters.has(transaction));
    await Promise.all(finished.map(({ done }) => done));
  }

  inspect(query: Step): Promise<Result> {
    return this.execute(OBSERVER, query);
  }

  /** Completes the oldest step that can proceed. */
  #resumeOne(): boolean {
    for (const [transaction, waiter] of this.#waiters) {
      const outcome = this.#attempt(transaction, waiter.step);
      if (typeof outcome === "number") {
        waiter.holder = outcome;
        if (!this.#isDeadlocked(transaction)) continue;
      }
      const result: Result =
        typeof outcome === "number" ? { status: "aborted", value: DEADLOCK } : outcome;
      if (result.status !== "ok") this.#end(transaction);
      this.#waiters.delete(transaction);
      waiter.resolve(result);
      return true;
    }
    return false;
  }

  #isDeadlocked(transaction: number): boolean {
    let holder: number | undefined = transaction;
    for (let hops = 0; hops < this.#waiters.size && holder !== undefined; hops += 1) {
      holder = this.#waiters.get(holder)?.holder;
      if (holder === transaction) return true;
    }
    return false;
  }

  /** @returns the result, or the transaction that holds a lock that the step needs */
  #attempt(transaction: number, step: Step): Result | number {
    if (step.kind === "statement") return this.#runStatement(transaction, step);
    if (step.kind === "commit") this.#commit(this.#writes.get(transaction) as Writes);
    if (step.kind === "begin") this.#writes.set(transaction, new Map());
    else this.#end(transaction);
    return OK;
  }

  #runStatement(transaction: number, step: Step): Result | number {
    const writes = new Map(this.#writes.get(transaction));
    const locks: string[] = [];
    const visible = () => new Map([...this.#committed, ...writes]);
    const rows = (step.model as ModelStatement)({
      get: (key) => visible().get(key),
      keys: (prefix) =>
        [...visible()].flatMap(([key, value]) =>
          key.startsWith(prefix) && value !== undefined ? [key] : [],
        ),
      lock: (name) => locks.push(name),
      set: (key, value) => writes.set(key, value),
      insert: (prefix) => writes.set(`${prefix}#${this.#insertions++}`, 1),
    });
    for (const name of locks) {
      const holder = this.#holders.get(name) ?? transaction;
      if (holder !== transaction) return holder;
    }
    if (rows === CONSTRAINT_VIOLATION) return { status: "error", value: rows };
    if (this.#writes.has(transaction)) {
      this.#writes.set(transaction, writes);
      for (const name of locks) this.#holders.set(name, transaction);
    } else {
      this.#commit(writes);
    }
    return rowsResult(rows ?? []);
  }

  #commit(writes: Writes): void {
    for (const [key, value] of writes) this.#committed.set(key, value);
  }

  #end(transaction: number): void {
    this.#writes.delete(transaction);
    for (const [name, holder] of this.#holders)
      if (holder === transaction) this.#holders.delete(name);
  }
}
