import type { Awaitable } from "../../../pkg/base/index.ts";
import {
  type ApplyResult,
  type Entry,
  ForwardingStateMachine,
  type StateMachine,
} from "../../../pkg/replication/ports/index.ts";
import { delay, type Timers } from "../../../pkg/runtime/index.ts";

/** Runs a state machine as if in a thread of its own, where applying takes time and calls queue. */
export class ApplicationThread extends ForwardingStateMachine {
  msPerKiB = 0;
  busyMs = 0;
  readonly #timers: Timers;
  #busy: Promise<unknown> = Promise.resolve();

  constructor(inner: StateMachine, timers: Timers) {
    super(inner);
    this.#timers = timers;
  }

  /** Occupies the thread, as a long query does. */
  block(ms: number): void {
    this.busyMs += ms;
    this.#busy = this.#busy.then(() => delay(this.#timers, ms));
  }

  override applyBatch(entries: readonly Entry[]): Awaitable<readonly ApplyResult[]> {
    const bytes = entries.reduce((sum, { payload }) => sum + payload.length, 0);
    if (this.msPerKiB > 0) this.block((this.msPerKiB * bytes) / 1_024);
    return super.applyBatch(entries);
  }

  protected invoke<T>(_method: string, call: () => Awaitable<T>): Awaitable<T> {
    return this.#busy.then(call);
  }
}
