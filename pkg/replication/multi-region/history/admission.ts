import type { Clock } from "../../../runtime/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import { REGION_HISTORY_RULES as RULES } from "./rules.ts";

export interface WriteAdmissionDeps {
  readonly clock: Clock;
  /** Whether no other node has led since this process started, so that its data may be old. */
  readonly isFirstLeader: boolean;
  hasTimelines(): boolean;
  hasHeardAll(): boolean;
  /** Appends the entry that begins a timeline. */
  begin(failed: () => void): void;
}

/**
 * Admits client writes during one leadership. After a start they wait briefly for the reports of
 * the other regions, because one write turns a region that is merely behind into a forked one.
 */
export class WriteAdmission {
  readonly #deps: WriteAdmissionDeps;
  #holdUntilMs: number | undefined;
  #hasBegun = false;

  constructor(deps: WriteAdmissionDeps) {
    this.#deps = deps;
    if (deps.isFirstLeader)
      this.#holdUntilMs = deps.clock.monotonicMs() + REGION_STREAM_LIMITS.firstContactMs;
  }

  get isHolding(): boolean {
    return this.#holdUntilMs !== undefined;
  }

  /** MR-60. Writes need not wait for the entry's commit, because they follow it in the log. */
  beginTimeline(): void {
    if (!RULES.needsTimeline(this.#hasBegun) || !this.#deps.hasTimelines()) return;
    this.#hasBegun = true;
    this.#deps.begin(() => {
      this.#hasBegun = false;
    });
  }

  advance(): void {
    const { clock, hasHeardAll } = this.#deps;
    if (this.#holdUntilMs === undefined) return;
    if (clock.monotonicMs() >= this.#holdUntilMs || hasHeardAll()) this.#holdUntilMs = undefined;
  }
}
