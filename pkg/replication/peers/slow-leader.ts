import type { JsonValue, NodeId } from "../../base/index.ts";
import type { Clock, Logger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminResult } from "../mode/mode.ts";

const SAMPLES = 9;
/** A median sync below this is never worth a change of leader. */
const SLOW_SYNC_MS = 200;
/** How long the median must stay slow, and the interval between two searches for a successor. */
const PERSISTENCE_MS = 3_000;
/** A successor's syncs must be this many times as fast. */
const ADVANTAGE_MIN = 4;
/** A failed handover pauses writes too. */
const RETRY_MS = 60_000;
const HOLD_DOWN_MS = 600_000;

export interface SlowLeaderDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The members that may take over; none unless this node leads. */
  successors(): readonly NodeId[];
  nameOf(id: NodeId): NodeId;
  requestReport(from: NodeId): Promise<AdminResult>;
  handOver(to: NodeId): Promise<AdminResult>;
}

/** DR-22: moves leadership away from a node whose syncs are persistently slower than a peer's. */
export class SlowLeader {
  readonly #deps: SlowLeaderDeps;
  readonly #syncsMs: number[] = new Array(SAMPLES).fill(0);
  #count = 0;
  #slowSinceMs: number | undefined;
  #isDue = false;
  #nextSearchMs = Number.NEGATIVE_INFINITY;
  #eligibleMs = Number.NEGATIVE_INFINITY;
  #handovers = 0;

  constructor(deps: SlowLeaderDeps) {
    this.#deps = deps;
  }

  onSync(ms: number): void {
    this.#syncsMs[this.#count % SAMPLES] = ms;
    this.#count += 1;
    if (ms < SLOW_SYNC_MS && this.#slowSinceMs === undefined) return;
    const nowMs = this.#deps.clock.monotonicMs();
    this.#slowSinceMs = this.#medianMs() < SLOW_SYNC_MS ? undefined : (this.#slowSinceMs ?? nowMs);
    this.#isDue = ms >= SLOW_SYNC_MS && nowMs - (this.#slowSinceMs ?? nowMs) >= PERSISTENCE_MS;
  }

  /** This node's median sync time, if it is a candidate. */
  report(): JsonValue {
    const isEligible = this.#count >= SAMPLES && this.#deps.clock.monotonicMs() >= this.#eligibleMs;
    return isEligible ? { median_ms: Math.round(this.#medianMs()) } : {};
  }

  tick(nowMs: number): void {
    if (!this.#isDue || nowMs < this.#nextSearchMs) return;
    this.#isDue = false;
    this.#nextSearchMs = nowMs + PERSISTENCE_MS;
    const search = this.#nextSearchMs;
    // The first suitable member is taken, so that a silent one delays nothing.
    for (const id of this.#deps.successors()) {
      void this.#deps.requestReport(id).then(async (report) => {
        const ms: unknown = Object(report).median_ms;
        if (typeof ms === "number" && search === this.#nextSearchMs) await this.#consider(id, ms);
      });
    }
  }

  async #consider(id: NodeId, successorMs: number): Promise<void> {
    const { clock, logger, nameOf, handOver, successors } = this.#deps;
    const ownMs = Math.round(this.#medianMs());
    if (ownMs < Math.max(SLOW_SYNC_MS, ADVANTAGE_MIN * successorMs)) return;
    if (!successors().includes(id)) return;
    this.#nextSearchMs = clock.monotonicMs() + RETRY_MS;
    const text = `Handing over to ${nameOf(id)}: a sync of the log takes ${ownMs / 1_000} s here and ${successorMs / 1_000} s there; check the device of the data directory`;
    logger.log("warn", "slow_leader", text);
    if ((await handOver(id)) instanceof ReplicationError) return;
    // Slowness that comes with the role would otherwise pass leadership around in a circle.
    this.#eligibleMs = clock.monotonicMs() + HOLD_DOWN_MS * 2 ** this.#handovers;
    this.#handovers += 1;
    this.#nextSearchMs = clock.monotonicMs() + PERSISTENCE_MS;
  }

  #medianMs(): number {
    return this.#syncsMs.toSorted((a, b) => a - b)[SAMPLES >> 1] ?? 0;
  }
}
