import type { Clock } from "../../runtime/index.ts";
import type { Entry } from "../ports/index.ts";

/** No write waits longer than this beyond its timeout for the entries ahead of it. */
export const GRACE_MS_MAX = 60_000;

/** The grace period ends early when the entry is applied, so it can allow for a loaded machine. */
const GRACE_PER_EXTRA_TIMEOUT = 4;

/** Extra timeout for a large command, which takes longer to write and to apply. */
export function extraTimeoutMs(bytes: number): number {
  return Math.floor(bytes / 65_536) * 250;
}

export interface LargeEntriesDeps {
  readonly clock: Clock;
  readonly commitTimeoutMs: number;
  /** Receives the new `graceMs`. */
  onChange(graceMs: number): void;
}

/**
 * DR-19: entries are applied in order, so a write behind a large entry needs extra time, like
 * that entry. This tracks the grace period during which default timeouts do not expire. It only
 * delays `COMMIT_UNKNOWN`, so no safety rule depends on it.
 */
export class LargeEntries {
  readonly #deps: LargeEntriesDeps;
  /** The index of the last large entry; 0 once it is applied. */
  #lastIndex = 0;
  #lastAppendMs = 0;
  #untilMs = 0;

  constructor(deps: LargeEntriesDeps) {
    this.#deps = deps;
  }

  get graceMs(): number {
    return Math.max(0, this.#untilMs - this.#deps.clock.monotonicMs());
  }

  /** A follower appends its own large write only after the leader has received and returned it. */
  onPropose(bytes: number): void {
    const extraMs = extraTimeoutMs(bytes);
    if (extraMs > 0) this.#setGrace(Math.max(this.graceMs, this.#deps.commitTimeoutMs + extraMs));
  }

  onAppend(entries: readonly Entry[]): void {
    let extraMs = 0;
    for (const { index, payload } of entries) {
      const ms = extraTimeoutMs(payload.byteLength);
      if (ms > 0) this.#lastIndex = index;
      extraMs += ms;
    }
    if (extraMs === 0) return;
    const { clock, commitTimeoutMs } = this.#deps;
    this.#lastAppendMs = clock.monotonicMs();
    this.#setGrace(Math.max(this.graceMs, commitTimeoutMs) + GRACE_PER_EXTRA_TIMEOUT * extraMs);
  }

  /** The leader may be slower than this node, so the time taken here and one timeout remain. */
  onApplied(index: number): void {
    if (this.#lastIndex === 0 || index < this.#lastIndex) return;
    this.#lastIndex = 0;
    const { clock, commitTimeoutMs } = this.#deps;
    const remainingMs = Math.min(this.graceMs, clock.monotonicMs() - this.#lastAppendMs);
    this.#setGrace(commitTimeoutMs + remainingMs);
  }

  #setGrace(ms: number): void {
    const graceMs = Math.min(ms, GRACE_MS_MAX);
    this.#untilMs = this.#deps.clock.monotonicMs() + graceMs;
    this.#deps.onChange(graceMs);
  }
}
