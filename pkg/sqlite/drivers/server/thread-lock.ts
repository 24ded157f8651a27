import type { RuntimeDeps } from "../../../runtime/index.ts";
import { SqliteError } from "../../errors.ts";
import { yieldWaitMs } from "../../format/gate-protocol.ts";
import { DRIVER_LIMITS } from "../limits.ts";

export interface LockHolder {
  /**
   * Releases the lock if SQLite would not have taken it, and the holder has been idle for so long.
   * @returns false if SQLite would have taken it
   */
  yieldLock(idleMs: number): Promise<boolean>;
}

/**
 * Records which handle of the application's thread holds or awaits the write lock. Its other handles
 * wait here: at the leader, their wait would end the holder's transaction as idle.
 */
export class ThreadLock {
  readonly #deps: Pick<RuntimeDeps, "clock" | "timers">;
  /** In order of arrival. */
  readonly #waiters = new Set<{ readonly next: LockHolder | undefined; wake(): void }>();
  #holder: LockHolder | undefined;

  constructor(deps: Pick<RuntimeDeps, "clock" | "timers">) {
    this.#deps = deps;
  }

  get holder(): LockHolder | undefined {
    return this.#holder;
  }

  /**
   * Waits until the lock is free, and gives it to `next`. A write in autocommit passes undefined.
   * @throws SqliteError `SQLITE_BUSY`
   */
  async acquire(next: LockHolder | undefined, busyMs: number, isBlocking: boolean): Promise<void> {
    if (this.#holder === undefined) {
      this.#holder = next;
      return;
    }
    const { clock, timers } = this.#deps;
    const startMs = clock.monotonicMs();
    const waiter = { next, wake: (): void => {} };
    this.#waiters.add(waiter);
    while (this.#waiters.has(waiter)) {
      const waitedMs = clock.monotonicMs() - startMs;
      const isDue = isBlocking || waitedMs >= yieldWaitMs(busyMs);
      const isReader = await this.#holder?.yieldLock(isDue ? 0 : DRIVER_LIMITS.yieldAfterMs);
      if (!this.#waiters.has(waiter)) return;
      if (waitedMs >= busyMs && !isReader) {
        this.#waiters.delete(waiter);
        throw new SqliteError("SQLITE_BUSY", "database is locked");
      }
      const woken = Promise.withResolvers<void>();
      waiter.wake = woken.resolve;
      await woken.promise.finally(timers.after(DRIVER_LIMITS.pollMs, woken.resolve));
    }
  }

  release(holder: LockHolder): void {
    if (this.#holder !== holder) return;
    this.#holder = undefined;
    for (const waiter of this.#waiters) {
      this.#waiters.delete(waiter);
      this.#holder = waiter.next;
      waiter.wake();
      if (waiter.next !== undefined) return;
    }
  }
}
