import type { JsonValue } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { OperationOutcome, Propose } from "./region-proposals.ts";

export interface TombstoneGcDeps {
  readonly clock: Clock;
  /** How long a tombstone is retained before it may be garbage-collected, in milliseconds. */
  readonly retentionMs: number;
  readonly propose: Propose;
}

/** Minimum and maximum interval between full garbage collection passes, in milliseconds. */
const PASS_MS_MIN = 10_000;
const PASS_MS_MAX = 3_600_000;
/** Interval between the commands of one pass, each of which scans a bounded key range. */
const BATCH_INTERVAL_MS = 1_000;

/**
 * MR-48: schedules, on the leader, the garbage collection of tombstones that are causally stable,
 * meaning that every region has applied the deletion.
 */
export class TombstoneGc {
  readonly #deps: TombstoneGcDeps;
  readonly #passMs: number;
  #inFlight = false;
  #after = "";
  #dueMs: number;

  constructor(deps: TombstoneGcDeps) {
    this.#deps = deps;
    this.#passMs = Math.min(PASS_MS_MAX, Math.max(PASS_MS_MIN, Math.floor(deps.retentionMs / 4)));
    this.#dueMs = deps.clock.monotonicMs() + this.#passMs;
  }

  /** Proposes the next GC command if one is due. Called periodically on the leader. */
  tick(): void {
    const { clock, retentionMs, propose } = this.#deps;
    if (this.#inFlight || clock.monotonicMs() < this.#dueMs) return;
    this.#inFlight = true;
    const beforeMs = Math.max(0, clock.wallMs() - retentionMs);
    propose({ op: "forget", beforeMs, after: this.#after }, (outcome) => this.#done(outcome));
  }

  #done(outcome: OperationOutcome): void {
    this.#inFlight = false;
    const next = outcome.ok ? (outcome.value as { readonly next?: JsonValue }).next : null;
    this.#after = typeof next === "string" ? next : "";
    const waitMs = this.#after === "" ? this.#passMs : BATCH_INTERVAL_MS;
    this.#dueMs = this.#deps.clock.monotonicMs() + waitMs;
  }
}
