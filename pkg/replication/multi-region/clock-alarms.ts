import type { RegionId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";

/** Interval at which a persisting alarm is logged again. */
const REPEAT_MS = 60_000;

export interface ClockAlarmsDeps {
  readonly clock: Clock;
  note(event: "region_clock_ahead" | "region_clock_back", region: RegionId, reason: string): void;
}

/**
 * MR-46: tracks which regions' clocks are ahead by more than the drift limit, judged by the
 * timestamps of their latest changes.
 */
export class ClockAlarms {
  readonly #deps: ClockAlarmsDeps;
  readonly #ahead = new Map<RegionId, { ms: number; saidAtMs: number }>();

  constructor(deps: ClockAlarmsDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the milliseconds by which the region's clock is ahead, or 0 if it is within the drift
   * limit.
   */
  of(region: RegionId): number {
    return this.#ahead.get(region)?.ms ?? 0;
  }

  /** Raises or clears the region's alarm after its changes have been applied. */
  observe(region: RegionId, aheadMs: number): void {
    const before = this.#ahead.get(region);
    const nowMs = this.#deps.clock.monotonicMs();
    if (aheadMs > 0) {
      const isDue = before === undefined || nowMs - before.saidAtMs >= REPEAT_MS;
      const saidAtMs = isDue ? nowMs : before.saidAtMs;
      this.#ahead.set(region, { ms: aheadMs, saidAtMs });
      const reason = `by ${aheadMs / 1_000} s: correct its clock; until then its writes win conflicts against later ones`;
      if (isDue) this.#deps.note("region_clock_ahead", region, reason);
    } else if (before !== undefined) {
      this.#ahead.delete(region);
      this.#deps.note("region_clock_back", region, "");
    }
  }
}
