import type { LogIndex } from "../../base/index.ts";
import type { Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";

export interface AppliedWaitsDeps {
  readonly timers: Timers;
  readonly timeoutMs: number;
  applied(): LogIndex;
}

/** Maximum number of other nodes' reads that wait here. Further ones fail with `LAGGING`. */
const WAITING_READS_MAX = 1_000;

/** HB-22: holds other nodes' reads at level `ALL` until this node has applied their read index. */
export class AppliedWaits {
  readonly #deps: AppliedWaitsDeps;
  readonly #waiting = new Map<() => void, LogIndex>();

  constructor(deps: AppliedWaitsDeps) {
    this.#deps = deps;
  }

  /** @throws ReplicationError `LAGGING` at the timeout */
  async until(index: LogIndex): Promise<void> {
    const { applied, timers, timeoutMs } = this.#deps;
    if (applied() < index && this.#waiting.size < WAITING_READS_MAX) {
      await new Promise<void>((resolve) => {
        const end = (): void => {
          cancel();
          this.#waiting.delete(end);
          resolve();
        };
        const cancel = timers.after(timeoutMs, end);
        this.#waiting.set(end, index);
      });
    }
    if (applied() < index)
      throw new ReplicationError("LAGGING", `entry ${index} is not applied here`);
  }

  /** Called after every step of the core. */
  release(): void {
    if (this.#waiting.size === 0) return;
    const applied = this.#deps.applied();
    for (const [end, index] of this.#waiting) if (index <= applied) end();
  }
}
