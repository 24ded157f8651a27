import { NO_POSITION } from "../../../base/index.ts";
import type { Clock, Timers } from "../../../runtime/index.ts";
import type { SqliteStorage } from "../../../storage/index.ts";
import { QUERY_LIMITS } from "../limits.ts";
import type { StatementProfile } from "./statement-profile.ts";

export interface InlineSchedulerDeps {
  readonly clock: Clock;
  readonly timers: Pick<Timers, "soon">;
}

/**
 * Attempts short statements of either language on the calling thread, which costs less than a round
 * trip to a worker. An attempt only computes rows and a write set. One that is abandoned leaves
 * nothing, and the caller runs the statement on a worker.
 */
export abstract class InlineScheduler {
  readonly #deps: InlineSchedulerDeps;
  #isSuspended = false;
  #isClosed = false;
  /** The time of the attempts since the last event loop turn that was observed. */
  #busyMs = 0;
  #turn: Promise<void> | undefined;

  constructor(deps: InlineSchedulerDeps) {
    this.#deps = deps;
  }

  /** Closes the engine's connections to the database file. */
  protected abstract release(): void;

  get isSuspended(): boolean {
    return this.#isSuspended;
  }

  /** While this is true, the caller must await `nextTurn` before an attempt. */
  get mustYield(): boolean {
    return this.#busyMs > QUERY_LIMITS.sliceMs;
  }

  /** Without this, an application that awaits one query after another would starve its timers. */
  nextTurn(): Promise<void> {
    this.#turn ??= new Promise((resolve) => {
      this.#deps.timers.soon(() => {
        this.#turn = undefined;
        this.#busyMs = 0;
        resolve();
      });
    });
    return this.#turn;
  }

  /**
   * @param execute - returns undefined if it abandons the statement
   * @returns undefined if the statement must run on a worker
   */
  attempt<T>(profile: StatementProfile | undefined, execute: () => T | undefined): T | undefined {
    if (this.#isSuspended) return undefined;
    const { clock } = this.#deps;
    const startMs = clock.monotonicMs();
    const result = execute();
    const ms = clock.monotonicMs() - startMs;
    this.#busyMs += ms;
    // If the loop turns by itself, as in a server, no attempt waits and no batch of writes is split.
    if (this.#busyMs > QUERY_LIMITS.sliceMs / 4) void this.nextTurn();
    if (result === undefined) profile?.onTooLong();
    else profile?.onCompleted(ms);
    return result;
  }

  /** Closes the database file, which is about to be replaced, and makes no attempt until it is. */
  suspend(): void {
    this.#isSuspended = true;
    this.release();
  }

  /** Resumes once the new file is in place. After a failure, workers report the error. */
  resumeAfterRestore(storage: Pick<SqliteStorage, "committed">): void {
    storage.committed(NO_POSITION).then(
      () => {
        this.#isSuspended = this.#isClosed;
      },
      () => {},
    );
  }

  close(): void {
    this.#isClosed = true;
    this.suspend();
  }
}
