import type { Clock, Logger } from "../../runtime/index.ts";

const SYNC_OVERDUE_MS = 5_000;
/** A check that is later than this shows that the process was stalled or suspended. */
const LATE_CHECK_MS = 500;

const OVERDUE = `the disk is stalled: it has not finished a sync of the log within ${SYNC_OVERDUE_MS / 1_000} s; check the device of the data directory`;

export interface SyncWatchdogDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: { readonly housekeepingIntervalMs: number };
}

/**
 * DR-20: detects a sync of the log that does not return. Only the time between punctual checks
 * counts, because a stalled event loop cannot receive the completion of a sync.
 */
export class SyncWatchdog {
  readonly #deps: SyncWatchdogDeps;
  #checkedMs: number;
  #waitedMs = 0;

  constructor(deps: SyncWatchdogDeps) {
    this.#deps = deps;
    this.#checkedMs = deps.clock.monotonicMs();
  }

  /** Why the node cannot serve; undefined unless a sync is overdue. */
  get overdue(): string | undefined {
    return this.#waitedMs >= SYNC_OVERDUE_MS ? OVERDUE : undefined;
  }

  /**
   * Call at the housekeeping interval.
   * @param beganMs - when the sync in flight began, if there is one
   * @returns true if that sync has just become overdue
   */
  check(beganMs: number | undefined): boolean {
    const { clock, logger, limits } = this.#deps;
    const previousMs = this.#checkedMs;
    this.#checkedMs = clock.monotonicMs();
    const isLate = this.#checkedMs - previousMs > limits.housekeepingIntervalMs + LATE_CHECK_MS;
    if (beganMs === undefined || isLate || this.overdue !== undefined) return false;
    this.#waitedMs += this.#checkedMs - Math.max(previousMs, beganMs);
    if (this.overdue === undefined) return false;
    logger.log("error", "sync_overdue", `This node is not ready: ${OVERDUE}`);
    return true;
  }

  onSync(ms: number): void {
    if (this.overdue !== undefined) {
      const fields = { duration_ms: Math.round(ms) };
      this.#deps.logger.log("info", "sync_resumed", "The overdue sync has finished", fields);
    }
    this.#waitedMs = 0;
  }
}
