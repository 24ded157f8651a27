import { isPromiseLike } from "../../base/index.ts";
import type { StateMachine } from "../ports/index.ts";
import { CommitTimes, type ReplicaPosition } from "../progress/index.ts";

/** A follower that gathers batches has shorter delays in normal operation. They count as 0. */
const DELAY_MS_MIN = 200;
const PROBE_INTERVAL_MS = 250;
/** A lost or unready state may pass its entries at once, but is the worst choice for a successor. */
export const LOST_DELAY_MS = 3_600_000;

/**
 * DR-23: measures how long this node's state machine has kept work waiting: the oldest committed
 * entry that it has not applied, or a probe. Only the probe reveals a blocked application while
 * nothing is written.
 */
export class ApplyDelay {
  ms: number = 0;
  readonly #machine: Pick<StateMachine, "getWALPosition" | "lost">;
  #unapplied: CommitTimes | undefined;
  #probedMs: number = Number.NEGATIVE_INFINITY;
  #isProbing: boolean = false;

  constructor(machine: Pick<StateMachine, "getWALPosition" | "lost">) {
    this.#machine = machine;
  }

  update({ leads, applied, leaderCommit, notReadyReason }: ReplicaPosition, nowMs: number): void {
    if (leaderCommit !== null && applied < leaderCommit) {
      this.#unapplied ??= new CommitTimes();
      this.#unapplied.record(leaderCommit, nowMs);
    } else {
      if (leaderCommit !== null) this.#unapplied = undefined;
      const isDue = !this.#isProbing && nowMs - this.#probedMs >= PROBE_INTERVAL_MS;
      if (isDue && !leads && notReadyReason === null) void this.#probe(nowMs);
    }
    const probeMs = this.#isProbing ? Math.round(nowMs - this.#probedMs) : 0;
    const ms = Math.max(probeMs, this.#unapplied?.behindMs(applied, nowMs) ?? 0);
    this.ms = ms < DELAY_MS_MIN ? 0 : ms;
    if (this.#machine.lost !== undefined) this.ms = LOST_DELAY_MS;
  }

  async #probe(nowMs: number): Promise<void> {
    this.#probedMs = nowMs;
    this.#isProbing = true;
    try {
      const response = this.#machine.getWALPosition();
      if (isPromiseLike(response)) await response;
    } catch {
      // A failed state machine reports its error at the next batch.
    }
    this.#isProbing = false;
  }
}
