import type {
  Cancel,
  Clock,
  Counter,
  Gauge,
  Logger,
  Metrics,
  Timers,
} from "../../runtime/index.js";
import {
  type ContentCheck,
  damageCount,
  damageText,
  isValidContent,
  type StateMachine,
} from "../ports/index.js";

export interface ScrubbingParts {
  readonly stateMachine: StateMachine;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Pause between scrubs, in milliseconds. */
  readonly intervalMs: number;
  /** Reports corruption that could not be repaired, or undefined once it is gone. */
  onDamage(found: ContentCheck | undefined): void;
}

/** Delay before the first scrub, and between scrubs while corruption is known, in milliseconds. */
const SOON_MS = 2_000;
/**
 * While corruption is known, the pause after a scrub also includes this multiple of its duration.
 */
const REST_SHARE = 4;

const RESULTS = ["sound", "mended", "damaged"] as const;

/**
 * DR-10: periodically verifies all stored data and repairs corruption. A scrub pauses after each
 * slice, so it uses about a fifth of one CPU while it runs.
 */
export class Scrubbing {
  readonly #parts: ScrubbingParts;
  readonly #checks: Counter;
  readonly #things: Gauge;
  #known: string | undefined;
  #next: Cancel | undefined;
  #closed = false;

  constructor(parts: ScrubbingParts) {
    this.#parts = parts;
    const { metrics } = parts;
    this.#checks = metrics.counter(
      "nornicdb_storage_checks_total",
      "Checks of everything stored: sound, mended or damaged",
      ["result"],
    );
    for (const result of RESULTS) this.#checks.add(0, { result });
    this.#things = metrics.gauge(
      "nornicdb_storage_damaged_things",
      "Damaged nodes, edges and other data on this node's disk, at the last check",
    );
  }

  /** Describes the known corruption on this node, if any. */
  get damage(): string | undefined {
    return this.#parts.stateMachine.lost ?? this.#known;
  }

  start(): void {
    const { stateMachine, intervalMs } = this.#parts;
    if (stateMachine.content?.check === undefined) return;
    this.#schedule(Math.min(SOON_MS, intervalMs));
  }

  close(): void {
    this.#closed = true;
    this.#next?.();
  }

  #schedule(delayMs: number): void {
    if (this.#closed) return;
    this.#next = this.#parts.timers.after(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    const { clock, intervalMs, logger } = this.#parts;
    const startMs = clock.monotonicMs();
    try {
      if (this.#parts.stateMachine.lost === undefined) await this.#check();
      else this.#things.set(1);
    } catch (error) {
      // The state was replaced or closed during the scrub. The next one sees the new state.
      const reason = error instanceof Error ? error.message : String(error);
      logger.log(
        "debug",
        "storage_check_ended",
        "[storage] A scrub of the stored data was interrupted",
        { reason },
      );
    }
    const tookMs = clock.monotonicMs() - startMs;
    const soonMs = Math.min(intervalMs, SOON_MS + REST_SHARE * tookMs);
    this.#schedule(this.damage === undefined ? intervalMs : soonMs);
  }

  async #check(): Promise<void> {
    const { content } = this.#parts.stateMachine;
    let found = await content?.check?.();
    if (found === undefined || this.#closed) return;
    let result: (typeof RESULTS)[number] = "sound";
    if (!isValidContent(found)) {
      // A repair blocks the writer, so do not retry one that already failed on the same corruption.
      const isNews = damageText(found) !== this.#known;
      const mended = isNews ? ((await content?.mend?.(found)) ?? []) : [];
      if (mended.length > 0) found = (await content?.check?.()) ?? found;
      result = isValidContent(found) ? "mended" : "damaged";
    }
    this.#checks.add(1, { result });
    this.#things.set(damageCount(found));
    this.#tell(found);
  }

  #tell(found: ContentCheck): void {
    const { logger, onDamage } = this.#parts;
    const before = this.#known;
    this.#known = isValidContent(found) ? undefined : damageText(found);
    if (this.#known !== undefined) onDamage(found);
    else if (before !== undefined) onDamage(undefined);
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
