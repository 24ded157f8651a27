import { ROOM_UP_TO } from "../../base/memory-plan.ts";
import type { Cancel, Clock, Timers } from "../../runtime/index.ts";

const INTERVAL_MS = 100;
/** Garbage is collected above this share of the budget. */
const COLLECT_ABOVE = 5 / 8;
/** The growth since the last collection, as a share of the budget, that is worth another one. */
const GROWTH_MIN = 1 / 16;
/** The node is under pressure if a collection leaves it above this share. */
const PRESSURE_ABOVE = 15 / 16;
/** Collections take at most this share of the time, except those that large work waits for. */
const COLLECTING_SHARE = 1 / 4;
/** Under pressure, memory that has become garbage is looked for at this interval. */
const PRESSURE_INTERVAL_MS = 1_000;

export interface MemoryMonitorDeps {
  readonly budgetBytes: number;
  readonly clock: Clock;
  readonly timers: Timers;
  /** The memory that the process uses. */
  measure(): number;
  /** Collects garbage in all threads. */
  collect(): Promise<void>;
  onPressure(isUnderPressure: boolean): void;
}

/**
 * Compares the measured memory of the process with its budget. Reservations are estimates of live
 * data; this covers garbage, and work that cannot be refused, such as applying the leader's entries.
 */
export class MemoryMonitor {
  readonly #deps: MemoryMonitorDeps;
  #collecting: Promise<void> | undefined;
  /** The lowest measurement since the last collection. */
  #lowBytes = 0;
  #collectedMs = -Infinity;
  #pauseMs = 0;
  #isUnderPressure = false;
  #cancel: Cancel;

  constructor(deps: MemoryMonitorDeps) {
    this.#deps = deps;
    this.#cancel = deps.timers.after(INTERVAL_MS, this.#tick);
  }

  /** @returns how much the process can grow */
  readonly makeRoom = async (bytes: number): Promise<number> => {
    const { budgetBytes, measure } = this.#deps;
    const used = measure();
    if (used + bytes <= ROOM_UP_TO * budgetBytes) return budgetBytes - used;
    // A stream of moderate requests must not collect for each one.
    const isWorthwhile = used - this.#lowBytes + bytes >= GROWTH_MIN * budgetBytes;
    if (isWorthwhile || used + bytes > budgetBytes) await this.#collect();
    return budgetBytes - measure();
  };

  stop(): void {
    this.#cancel();
  }

  readonly #tick = (): void => {
    const { budgetBytes, clock, timers, measure } = this.#deps;
    this.#cancel = timers.after(INTERVAL_MS, this.#tick);
    const used = measure();
    this.#lowBytes = Math.min(this.#lowBytes, used);
    const isCritical = used > PRESSURE_ABOVE * budgetBytes;
    if (!isCritical) this.#setPressure(false);
    const sinceMs = clock.monotonicMs() - this.#collectedMs;
    if (used <= COLLECT_ABOVE * budgetBytes || sinceMs < this.#pauseMs) return;
    const hasGrown = used - this.#lowBytes >= GROWTH_MIN * budgetBytes;
    const isDue = isCritical && (!this.#isUnderPressure || sinceMs >= PRESSURE_INTERVAL_MS);
    if (hasGrown || isDue) void this.#collect();
  };

  #collect(): Promise<void> {
    const { budgetBytes, clock, measure, collect } = this.#deps;
    const startedMs = clock.monotonicMs();
    this.#collecting ??= collect().then(() => {
      this.#collecting = undefined;
      this.#collectedMs = clock.monotonicMs();
      this.#pauseMs = (this.#collectedMs - startedMs) * (1 / COLLECTING_SHARE - 1);
      this.#lowBytes = measure();
      this.#setPressure(this.#lowBytes > PRESSURE_ABOVE * budgetBytes);
    });
    return this.#collecting;
  }

  #setPressure(isUnderPressure: boolean): void {
    if (isUnderPressure === this.#isUnderPressure) return;
    this.#isUnderPressure = isUnderPressure;
    this.#deps.onPressure(isUnderPressure);
  }
}
