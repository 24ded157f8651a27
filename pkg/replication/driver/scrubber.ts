import { messageOf } from "../../base/message-of.ts";
import type { Cancel, Counter, Gauge, Metrics, RuntimeDeps } from "../../runtime/index.ts";
import {
  type ContentCheck,
  damageCount,
  damageText,
  isValidContent,
  type StateMachine,
  StateMachineError,
} from "../ports/index.ts";

export interface ScrubberDeps extends RuntimeDeps {
  readonly stateMachine: StateMachine;
  readonly metrics: Metrics;
  /** Pause between scrubs, in milliseconds. */
  readonly intervalMs: number;
  /** Reports corruption that could not be repaired, or undefined once it is gone. */
  onCorruption(found: ContentCheck | undefined): void;
}

/** Delay before the first scrub, and between scrubs while corruption is known, in milliseconds. */
const SHORT_INTERVAL_MS = 2_000;
/**
 * While corruption is known, the pause after a scrub is extended by this factor times the scrub's
 * duration.
 */
const PAUSE_FACTOR = 4;

const RESULTS = ["sound", "mended", "damaged"] as const;

/**
 * DR-10: periodically verifies all stored data and repairs corruption. One such pass (a scrub) is
 * throttled to about a fifth of one CPU.
 */
export class Scrubber {
  readonly #deps: ScrubberDeps;
  readonly #checks: Counter;
  readonly #corruptRecords: Gauge;
  #known: string | undefined;
  #next: Cancel | undefined;
  #closed = false;

  constructor(deps: ScrubberDeps) {
    this.#deps = deps;
    const { metrics } = deps;
    this.#checks = metrics.counter(
      "nornicdb_storage_checks_total",
      "Checks of everything stored: sound, mended or damaged",
      ["result"],
    );
    for (const result of RESULTS) this.#checks.add(0, { result });
    this.#corruptRecords = metrics.gauge(
      "nornicdb_storage_damaged_things",
      "Damaged nodes, edges and other data on this node's disk, at the last check",
    );
  }

  /** Describes the known corruption on this node, if any. */
  get corruption(): string | undefined {
    return this.#deps.stateMachine.lost ?? this.#known;
  }

  start(): void {
    const { stateMachine, intervalMs } = this.#deps;
    if (stateMachine.content?.check === undefined) return;
    this.#schedule(Math.min(SHORT_INTERVAL_MS, intervalMs));
  }

  close(): void {
    this.#closed = true;
    this.#next?.();
  }

  #schedule(delayMs: number): void {
    if (this.#closed) return;
    this.#next = this.#deps.timers.after(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    const { clock, intervalMs } = this.#deps;
    const startMs = clock.monotonicMs();
    try {
      if (this.#deps.stateMachine.lost === undefined) await this.#check();
      else this.#corruptRecords.set(1);
    } catch (error) {
      this.#logInterruption(error);
    }
    const tookMs = clock.monotonicMs() - startMs;
    const shortIntervalMs = Math.min(intervalMs, SHORT_INTERVAL_MS + PAUSE_FACTOR * tookMs);
    this.#schedule(this.corruption === undefined ? intervalMs : shortIntervalMs);
  }

  #logInterruption(error: unknown): void {
    const { logger } = this.#deps;
    const reason = messageOf(error);
    if (error instanceof StateMachineError && error.code === "STORAGE_FULL") {
      const text = "[storage] A scrub was postponed to limit the use of disk space";
      const hint =
        "expected during a bulk load or on a nearly full disk; the next scrub starts at the usual interval";
      logger.log("warn", "storage_check_postponed", text, { reason, hint });
      return;
    }
    // The data was replaced or closed during the scrub. The next scrub checks the new data.
    const text = "[storage] A scrub of the stored data was interrupted";
    logger.log("debug", "storage_check_ended", text, { reason });
  }

  async #check(): Promise<void> {
    const { content } = this.#deps.stateMachine;
    let found = await content?.check?.();
    if (found === undefined || this.#closed) return;
    let result: (typeof RESULTS)[number] = "sound";
    if (!isValidContent(found)) {
      // A repair blocks writes, so do not retry one that already failed on the same corruption.
      const isNew = damageText(found) !== this.#known;
      const repaired = isNew ? ((await content?.mend?.(found)) ?? []) : [];
      if (repaired.length > 0) found = (await content?.check?.()) ?? found;
      result = isValidContent(found) ? "mended" : "damaged";
    }
    this.#checks.add(1, { result });
    this.#corruptRecords.set(damageCount(found));
    this.#report(found);
  }

  #report(found: ContentCheck): void {
    const { logger, onCorruption } = this.#deps;
    const before = this.#known;
    this.#known = isValidContent(found) ? undefined : damageText(found);
    if (this.#known !== undefined) onCorruption(found);
    else if (before !== undefined) onCorruption(undefined);
    if (this.#known === before) return;
    if (this.#known === undefined) {
      logger.log("info", "storage_sound", "[storage] The data on this disk is valid again");
      return;
    }
    const text = "[storage] Data on this node's disk is damaged";
    const hint =
      "a cluster repairs it automatically; on a single node, stop it and run nornicctl damage list";
    const { index } = found.position;
    logger.log("error", "storage_damaged", text, { what: this.#known, index, hint });
  }
}
