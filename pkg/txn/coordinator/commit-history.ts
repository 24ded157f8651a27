import { TXN_LIMITS } from "../limits.js";
import { conflictsWith, LOCK_MODES, type Lock } from "../locks/lock-modes.js";

/** For each key, the last commit that held it, per lock mode. */
type Generation = Map<string, number[]>;

/**
 * Remembers the last commit that held each lock. A statement acquires its locks after it has run,
 * so a lock may be free again although its last holder committed after the statement's snapshot.
 * The log cannot show this for a lock that guards no written key, such as that of a MERGE pattern.
 */
export class CommitHistory {
  #current: Generation = new Map();
  #previous: Generation = new Map();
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

  record(locks: readonly Lock[], index: number): void {
    if (this.#current.size >= TXN_LIMITS.historyKeysMax / 2) {
      [this.#floor, this.#previousLast] = [this.#previousLast, this.#last];
      [this.#previous, this.#current] = [this.#current, new Map()];
    }
    this.#last = Math.max(this.#last, index);
    for (const { key, mode } of locks) {
      const byMode = this.#current.get(key) ?? LOCK_MODES.map(() => 0);
      const at = LOCK_MODES.indexOf(mode);
      byMode[at] = Math.max(byMode[at] as number, index);
      this.#current.set(key, byMode);
    }
  }

  /** The index of the last known commit that held a lock in conflict with one of these; 0 if none. */
  lastConflict(locks: readonly Lock[]): number {
    let last = 0;
    for (const lock of locks)
      last = Math.max(last, lastIn(this.#current, lock), lastIn(this.#previous, lock));
    return last;
  }
}

function lastIn(generation: Generation, { key, mode }: Lock): number {
  const byMode = generation.get(key);
  if (byMode === undefined) return 0;
  let last = 0;
  for (let at = 0; at < byMode.length; at += 1)
    if (conflictsWith(mode, 1 << at)) last = Math.max(last, byMode[at] as number);
  return last;
}
