import { TXN_LIMITS } from "../limits.ts";
import {
  conflictsWith,
  countLocks,
  LOCK_MODES,
  type Lock,
  type LockSet,
  listLocks,
} from "../locks/lock-modes.ts";

/**
 * Remembers the last commit that held each lock. A statement acquires its locks after it has run,
 * so a lock may be free again although its last holder committed after the statement's snapshot.
 * The log cannot show this for a lock that guards no written key, such as that of a MERGE pattern.
 */
export class CommitHistory {
  #current = new Generation();
  #previous = new Generation();
  #last: number;
  /** The last commit in `#previous`. */
  #previousLast: number;
  #floor: number;

  /** @param floor - the commits up to this log index are unknown */
  constructor(floor: number) {
    this.#floor = floor;
    this.#last = floor;
    this.#previousLast = floor;
  }

  /** The commits up to this log index are unknown. */
  get floor(): number {
    return this.#floor;
  }

  /** No commit is known after this log index. */
  get last(): number {
    return this.#last;
  }

  record(locks: readonly Lock[], index: number): void {
    this.#generationFor(index).add(locks, index);
  }

  /** Like `record`, but costs nothing unless a request has a snapshot from before the commit. */
  recordDeferred(locks: LockSet, index: number): void {
    this.#generationFor(index).defer(locks, index);
  }

  /**
   * The index of the last known commit that held a lock in conflict with one of these; 0 if none.
   * @param snapshot - the commits up to this log index may be disregarded
   */
  lastConflict(locks: readonly Lock[], snapshot = 0): number {
    return Math.max(
      this.#current.lastConflict(locks, snapshot),
      this.#previous.lastConflict(locks, snapshot),
    );
  }

  #generationFor(index: number): Generation {
    if (this.#current.size >= TXN_LIMITS.historyKeysMax / 2) {
      [this.#floor, this.#previousLast] = [this.#previousLast, this.#last];
      [this.#previous, this.#current] = [this.#current, new Generation()];
    }
    this.#last = Math.max(this.#last, index);
    return this.#current;
  }
}

class Generation {
  /** For each key, the last commit that held it, per lock mode. */
  readonly #byKey = new Map<string, number[]>();
  readonly #deferred = new Set<{ readonly locks: LockSet; readonly index: number }>();
  #deferredKeys = 0;
  /** No deferred commit is later than this log index. */
  #deferredLast = 0;

  get size(): number {
    return this.#byKey.size + this.#deferredKeys;
  }

  add(locks: readonly Lock[], index: number): void {
    for (const { key, mode } of locks) {
      const byMode = this.#byKey.get(key) ?? LOCK_MODES.map(() => 0);
      const at = LOCK_MODES.indexOf(mode);
      byMode[at] = Math.max(byMode[at] as number, index);
      this.#byKey.set(key, byMode);
    }
  }

  defer(locks: LockSet, index: number): void {
    this.#deferred.add({ locks, index });
    this.#deferredKeys += countLocks(locks);
    this.#deferredLast = Math.max(this.#deferredLast, index);
  }

  lastConflict(locks: readonly Lock[], snapshot: number): number {
    if (snapshot < this.#deferredLast) this.#indexCommitsAfter(snapshot);
    let last = 0;
    for (const { key, mode } of locks) {
      const byMode = this.#byKey.get(key);
      if (byMode === undefined) continue;
      for (let at = 0; at < byMode.length; at += 1)
        if (conflictsWith(mode, 1 << at)) last = Math.max(last, byMode[at] as number);
    }
    return last;
  }

  #indexCommitsAfter(snapshot: number): void {
    for (const commit of this.#deferred) {
      if (commit.index <= snapshot) continue;
      this.#deferred.delete(commit);
      this.#deferredKeys -= countLocks(commit.locks);
      this.add(listLocks(commit.locks), commit.index);
    }
    this.#deferredLast = snapshot;
  }
}
