import type { ActivityRow, Cell, SessionCall } from "../../sql/index.ts";
import { ExecutionInterrupted } from "./errors.ts";
import type { RecordedCalls } from "./protocol.ts";

/** Equal calls have equal names. */
export const callName = (call: SessionCall): string => JSON.stringify(call);

/**
 * Answers one execution's session calls from the recorded results. A call without a result
 * interrupts the execution. Calls are matched by their arguments rather than by position, because
 * the next execution may read a newer snapshot.
 */
export class CallReplay {
  readonly #recorded: RecordedCalls | undefined;
  #used: Map<string, number> | undefined;

  constructor(recorded: RecordedCalls | undefined) {
    this.#recorded = recorded;
  }

  /** @throws ExecutionInterrupted */
  call(call: SessionCall, lockTimeoutMs?: number): Cell {
    this.#used ??= new Map();
    const name = callName(call);
    const count = this.#used.get(name) ?? 0;
    const result = this.#recorded?.results.get(name)?.[count];
    if (result === undefined)
      throw new ExecutionInterrupted({ kind: "call", call, unused: this.#unused(), lockTimeoutMs });
    this.#used.set(name, count + 1);
    return result;
  }

  /** @throws ExecutionInterrupted */
  activity(): readonly ActivityRow[] {
    const rows = this.#recorded?.activity;
    if (rows === undefined) throw new ExecutionInterrupted({ kind: "activity" });
    return rows;
  }

  #unused(): number {
    let unused = 0;
    for (const [name, results] of this.#recorded?.results ?? [])
      unused += results.length - (this.#used?.get(name) ?? 0);
    return unused;
  }
}
