import * as fs from "node:fs";
import { poolMonitor } from "./pool-monitor.ts";
import { type SyncCall, syncInThread } from "./sync-threads.ts";

let pendingCalls = 0;

/** Lets a simulation with real files hold its clock. */
export const hasPendingSyncs = (): boolean => pendingCalls > 0;

/**
 * An open file or directory whose syncs do not queue behind the application's work. A sync runs in
 * libuv's pool, and is repeated in a thread if the pool proves congested.
 *
 * The pool's call cannot be cancelled, and Linux reports a write error only once per open file. The
 * thread therefore uses a second descriptor, opened before any write, whose errors the pool's call
 * cannot consume. An error of the call that finishes second fails the next sync.
 */
export class SyncedDescriptor {
  readonly fd: number;
  readonly #threadFd: number;
  /** The descriptors stay open during calls, so that their numbers are not reused for other files. */
  #calls = 0;
  /** The pool's calls that a thread has repeated. One of them could consume a later sync's error. */
  #overtakenCalls = 0;
  #unreported: Error | undefined;
  #isClosed = false;

  /** @param secondFlags - undefined for a file that is only read */
  constructor(path: string, flags: string, secondFlags: string | undefined) {
    this.fd = fs.openSync(path, flags, 0o600);
    try {
      this.#threadFd = secondFlags === undefined ? this.fd : fs.openSync(path, secondFlags);
    } catch (error) {
      fs.closeSync(this.fd);
      if (flags.includes("x")) fs.unlinkSync(path);
      throw error;
    }
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  sync(call: SyncCall): Promise<void> {
    return new Promise((resolve, reject) => {
      let isSettled = false;
      const settle = (error: Error | null): void => {
        if (isSettled) this.#unreported ??= error ?? undefined;
        else if (error ?? this.#unreported) reject(error ?? this.#unreported);
        else resolve();
        isSettled = true;
      };
      if (poolMonitor.isCongested || this.#overtakenCalls > 0)
        void this.#inThread(call, settle, () => this.#inPool(call, settle));
      else this.#inPool(call, settle);
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#countCalls(0);
  }

  #inPool(call: SyncCall, settle: (error: Error | null) => void): void {
    let isOvertaken = false;
    const overtake = (): void => {
      isOvertaken = true;
      this.#overtakenCalls += 1;
      void this.#inThread(call, settle);
    };
    const sync = call === "fsync" ? fs.fsync : fs.fdatasync;
    sync(this.fd, (error) => {
      poolMonitor.unwatch(overtake);
      if (isOvertaken) this.#overtakenCalls -= 1;
      this.#finish(settle, error);
    });
    this.#countCalls(1);
    poolMonitor.watch(overtake);
  }

  async #inThread(
    call: SyncCall,
    settle: (error: Error | null) => void,
    withoutThread?: () => void,
  ): Promise<void> {
    this.#countCalls(1);
    poolMonitor.sample();
    try {
      if (await syncInThread(call, this.#threadFd)) return this.#finish(settle, null);
      withoutThread?.();
      this.#finish(() => {}, null);
    } catch (error) {
      this.#finish(settle, error as Error);
    }
  }

  #finish(settle: (error: Error | null) => void, error: Error | null): void {
    try {
      this.#countCalls(-1);
      settle(error);
    } catch (closeError) {
      settle(error ?? (closeError as Error));
    }
  }

  #countCalls(change: number): void {
    pendingCalls += change;
    this.#calls += change;
    if (!this.#isClosed || this.#calls > 0) return;
    try {
      fs.closeSync(this.fd);
    } finally {
      if (this.#threadFd !== this.fd) fs.closeSync(this.#threadFd);
    }
  }
}
