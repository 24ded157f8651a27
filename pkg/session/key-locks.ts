import type { Cancel, Timers } from "../runtime/index.js";

interface Lock {
  /** One that has it alone, or any number that share it. */
  readonly owners: Set<number>;
  isShared: boolean;
  readonly queue: Waiter[];
}

interface Waiter {
  readonly owner: number;
  readonly isShared: boolean;
  readonly settle: (outcome: Waited) => void;
}

type Waited = "granted" | "timeout" | "deadlock" | "released";

export type LockOutcome = "free" | "waited" | Exclude<Waited, "granted">;

/**
 * Who writes a thing first, first served. Local to a node: versions decide what is right, locks only
 * make those who meet here wait for each other instead of being refused.
 */
export class KeyLocks {
  readonly #timers: Timers;
  readonly #locks = new Map<string, Lock>();
  readonly #held = new Map<number, Set<string>>();
  /** What each waiting owner waits for. */
  readonly #waiting = new Map<number, { readonly key: string; readonly waiter: Waiter }>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /**
   * @param timeoutMs - 0: it does not wait
   * @param shared - keys that others may hold in the same way
   * @returns `waited` when another one held any of the keys: what was read of it is old now
   */
  async acquire(
    owner: number,
    keys: readonly string[],
    timeoutMs: number,
    shared: readonly string[] = [],
  ): Promise<LockOutcome> {
    let outcome: LockOutcome = "free";
    const alone = new Set(keys);
    for (const key of [...alone, ...shared].sort()) {
      const isShared = !alone.has(key);
      if (this.#take(key, owner, isShared)) continue;
      const waited = await this.#wait({ owner, isShared }, key, timeoutMs);
      if (waited !== "granted") return waited;
      outcome = "waited";
    }
    return outcome;
  }

  /** Keys that the owner would have to wait for. @param isSharing - it would have them beside others */
  *heldByOthers(owner: number, isSharing: boolean): Iterable<string> {
    for (const [key, lock] of this.#locks) if (!fits(lock, owner, isSharing)) yield key;
  }

  heldBy(owner: number): { readonly keys: readonly string[]; readonly shared: readonly string[] } {
    const [keys, shared]: [string[], string[]] = [[], []];
    for (const key of this.#held.get(owner) ?? [])
      (this.#locks.get(key)?.isShared ? shared : keys).push(key);
    return { keys, shared };
  }

  /** Ends the owner's waiting: `released`. */
  interrupt(owner: number): void {
    const waiting = this.#waiting.get(owner);
    if (waiting !== undefined) this.#leave(waiting, "released");
  }

  /** Frees what the owner holds, and ends its waiting. */
  release(owner: number): void {
    this.interrupt(owner);
    for (const key of this.#held.get(owner) ?? []) {
      const lock = this.#locks.get(key) as Lock;
      lock.owners.delete(owner);
      this.#serve(key, lock);
    }
    this.#held.delete(owner);
  }

  /** @returns whether it has it now */
  #take(key: string, owner: number, isShared: boolean): boolean {
    const lock = this.#locks.get(key);
    if (lock === undefined) {
      this.#locks.set(key, { owners: new Set([owner]), isShared, queue: [] });
      this.#hold(owner, key);
      return true;
    }
    const isOwn = lock.owners.has(owner);
    if (isOwn && (isShared || !lock.isShared)) return true;
    const isNext = isOwn || lock.queue.length === 0;
    if (!isNext || !fits(lock, owner, isShared)) return false;
    this.#give(key, lock, { owner, isShared });
    return true;
  }

  #give(key: string, lock: Lock, { owner, isShared }: Pick<Waiter, "owner" | "isShared">): void {
    lock.owners.add(owner);
    lock.isShared = isShared;
    this.#hold(owner, key);
  }

  /** Those who wait get it in their order, until one has to wait on. */
  #serve(key: string, lock: Lock): void {
    for (;;) {
      const next = lock.queue[0];
      if (next === undefined || !fits(lock, next.owner, next.isShared)) break;
      lock.queue.shift();
      this.#give(key, lock, next);
      next.settle("granted");
    }
    if (lock.owners.size === 0) this.#locks.delete(key);
  }

  #wait(
    { owner, isShared }: Pick<Waiter, "owner" | "isShared">,
    key: string,
    timeoutMs: number,
  ): Promise<Waited> {
    if (timeoutMs === 0) return Promise.resolve("timeout");
    if (this.#closesCircle(owner, key)) return Promise.resolve("deadlock");
    return new Promise((resolve) => {
      let cancel: Cancel = () => {};
      const waiter: Waiter = {
        owner,
        isShared,
        settle: (outcome) => {
          cancel();
          this.#waiting.delete(owner);
          resolve(outcome);
        },
      };
      cancel = this.#timers.after(timeoutMs, () => this.#leave({ key, waiter }, "timeout"));
      this.#waiting.set(owner, { key, waiter });
      const lock = this.#locks.get(key) as Lock;
      // Who shares it and wants it alone goes first: the others wait for this owner, too.
      if (lock.owners.has(owner)) lock.queue.unshift(waiter);
      else lock.queue.push(waiter);
    });
  }

  #leave({ key, waiter }: { key: string; waiter: Waiter }, outcome: "timeout" | "released"): void {
    const lock = this.#locks.get(key) as Lock;
    lock.queue.splice(lock.queue.indexOf(waiter), 1);
    waiter.settle(outcome);
    this.#serve(key, lock);
  }

  /** Whether one who holds the key waits, over any number of others, for this owner. */
  #closesCircle(owner: number, key: string): boolean {
    const ahead = [...this.#ownersOf(key)].filter((one) => one !== owner);
    const seen = new Set(ahead);
    for (let one = ahead.pop(); one !== undefined; one = ahead.pop()) {
      const its = this.#waiting.get(one)?.key;
      for (const next of its === undefined ? [] : this.#ownersOf(its)) {
        if (next === owner) return true;
        if (seen.has(next)) continue;
        seen.add(next);
        ahead.push(next);
      }
    }
    return false;
  }

  #ownersOf(key: string): Iterable<number> {
    return this.#locks.get(key)?.owners ?? [];
  }

  #hold(owner: number, key: string): void {
    const held = this.#held.get(owner);
    if (held === undefined) this.#held.set(owner, new Set([key]));
    else held.add(key);
  }
}

/** Whether the owner can have it beside those who have it. */
function fits({ owners, isShared: areShared }: Lock, owner: number, isShared: boolean): boolean {
  const others = owners.has(owner) ? owners.size - 1 : owners.size;
  return others === 0 || (isShared && areShared);
}
