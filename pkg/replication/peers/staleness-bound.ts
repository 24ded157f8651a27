import type { LogIndex } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { StaleDataError } from "../driver/node-reads.ts";
import { ReplicationError } from "../errors.ts";
import type { SettleRead } from "../mode/mode.ts";

export interface StalenessBoundDeps {
  readonly clock: Clock;
  readonly boundMs: number;
  applied(): LogIndex;
  /** Requests the position of a read at `LEADER`. */
  confirm(settle: SettleRead): void;
}

/** The log up to `index` holds every write that was acknowledged before `requestedMs`. */
interface Confirmation {
  readonly requestedMs: number;
  readonly index: number;
}

const INTERVAL_MS_MAX = 250;
/** More than are requested within the default timeout at the shortest interval. */
const IN_FLIGHT_MAX = 128;

/**
 * DR-25: bounds the age of the data that local reads return. The node periodically passes the barrier
 * of a read at `LEADER`, and its data is as old as the last request that it has passed. The arrival
 * of a heartbeat would prove less: it may have been queued, or come from a deposed leader.
 */
export class StalenessBound {
  readonly #deps: StalenessBoundDeps;
  readonly #intervalMs: number;
  #newest: Confirmation = { requestedMs: Number.NEGATIVE_INFINITY, index: 0 };
  /** In the order of their requests. */
  readonly #unapplied: Confirmation[] = [];
  #inFlight: number = 0;
  #requestedMs: number = Number.NEGATIVE_INFINITY;

  constructor(deps: StalenessBoundDeps) {
    this.#deps = deps;
    this.#intervalMs = Math.min(INTERVAL_MS_MAX, deps.boundMs / 4);
  }

  /** Whether the data is within the bound, and remains so for `durationMs`. */
  holds(durationMs: number): boolean {
    return this.#ageMs() + durationMs <= this.#deps.boundMs;
  }

  /** Why local reads are refused; undefined if they are not. */
  cause(): string | undefined {
    const { boundMs } = this.#deps;
    const ageMs = Math.ceil(this.#ageMs());
    if (ageMs <= boundMs) return undefined;
    const age = Number.isFinite(ageMs) ? `may be ${ageMs / 1_000} s old` : "is of unknown age";
    return `this node's data ${age}, and cluster.max_staleness is ${boundMs / 1_000} s`;
  }

  refusal(): ReplicationError | undefined {
    const cause = this.cause();
    if (cause === undefined) return undefined;
    return new StaleDataError("LAGGING", cause, {
      retryAfterMs: INTERVAL_MS_MAX,
      hint: "read from another node, or find the cause: nornicctl explain lag",
    });
  }

  tick(nowMs: number): void {
    if (nowMs - this.#requestedMs < this.#intervalMs || this.#inFlight >= IN_FLIGHT_MAX) return;
    this.#requestedMs = nowMs;
    this.#takeApplied();
    const expiredMs = nowMs - this.#deps.boundMs;
    while ((this.#unapplied[0]?.requestedMs ?? nowMs) < expiredMs) this.#unapplied.shift();
    this.#request(nowMs);
  }

  #takeApplied(): void {
    while ((this.#unapplied[0]?.index ?? Infinity) <= this.#deps.applied())
      this.#newest = this.#unapplied.shift() as Confirmation;
  }

  #request(requestedMs: number): void {
    this.#inFlight += 1;
    this.#deps.confirm((outcome) => {
      this.#inFlight -= 1;
      if (outcome instanceof ReplicationError) return;
      if (requestedMs < (this.#unapplied.at(-1) ?? this.#newest).requestedMs) return;
      while ((this.#unapplied.at(-1)?.index ?? -1) >= outcome.index) this.#unapplied.pop();
      this.#unapplied.push({ requestedMs, index: outcome.index });
    });
  }

  #ageMs(): number {
    const { clock, applied } = this.#deps;
    this.#takeApplied();
    // A full disk can roll the state back.
    if (applied() < this.#newest.index) return Number.POSITIVE_INFINITY;
    return clock.monotonicMs() - this.#newest.requestedMs;
  }
}
