import type { LogIndex, NodeId, Term } from "../../../pkg/base/index.ts";
import type { ArbiterRequest, HaInput } from "../../../pkg/replication/ha-standby/core/effects.ts";
import { isSameSet } from "../../../pkg/replication/ha-standby/core/failover/lease.ts";
import type { HaTicks } from "../../../pkg/replication/ha-standby/core/options.ts";
import type { LeaseRecord } from "../../../pkg/replication/ports/index.ts";

export const at = (index: number) => index as LogIndex;
export const inEpoch = (epoch: number) => epoch as Term;
export const name = (id: string) => id as NodeId;

export const TICKS: HaTicks = {
  heartbeatTicks: 2,
  contactTicks: 5,
  lostTicks: 8,
  failoverTicks: 12,
  ttlTicks: 10,
  renewTicks: 3,
  driftTicks: 2,
  fenceTicks: 4,
  requestTicks: 5,
  switchoverTicks: 20,
  dampingTicks: 60,
  fallbackTicks: null,
};

/**
 * The simulated outcome of a request to the arbiter, the service that grants the primary's lease.
 */
export type RequestOutcome =
  /** The request takes effect and is answered immediately. */
  | "answered"
  /** The request fails immediately without effect, but the caller cannot know that. */
  | "failed"
  /** The request takes effect, but the response is lost. */
  | "response lost"
  /** The request is delayed and never answered; `deliverDelayed` applies it later. */
  | "delayed";

interface ArbiterCall {
  readonly from: NodeId;
  readonly id: number;
  readonly request: ArbiterRequest;
}

/** An in-memory arbiter that stands in for an external lease service such as etcd. */
export class TestArbiter {
  epoch = 0;
  holder: NodeId | null = null;
  inSync: readonly NodeId[] = [];
  released = false;
  endsAt = 0;
  now = 0;
  outcome: (from: NodeId, request: ArbiterRequest) => RequestOutcome = () => "answered";
  readonly calls: ArbiterCall[] = [];
  #delayed: ArbiterCall[] = [];

  record(): LeaseRecord {
    const held = this.holder !== null && !this.released && this.now < this.endsAt;
    return { epoch: inEpoch(this.epoch), holder: this.holder, inSync: this.inSync, held };
  }

  /**
   * @returns the response; null for a failure with an unknown outcome; undefined for no response
   */
  handle(call: ArbiterCall): Extract<HaInput, { kind: "arbiter" }>["answer"] | undefined {
    this.calls.push(call);
    const outcome = this.outcome(call.from, call.request);
    if (outcome === "failed") return null;
    if (outcome === "delayed") this.#delayed.push(call);
    if (outcome === "delayed") return undefined;
    const ok = this.#decide(call.from, call.request);
    return outcome === "response lost" ? undefined : { ok, record: this.record() };
  }

  /** Applies the delayed requests. */
  deliverDelayed(): void {
    for (const { from, request } of this.#delayed) this.#decide(from, request);
    this.#delayed = [];
  }

  requests(op: ArbiterRequest["op"]): ArbiterCall[] {
    return this.calls.filter(({ request }) => request.op === op);
  }

  #decide(from: NodeId, request: ArbiterRequest): boolean {
    if (request.op === "read") return true;
    if (request.op === "acquire") return this.#acquire(from, request);
    if (this.holder !== from || this.epoch !== request.epoch || this.released) return false;
    if (request.op === "release") this.released = true;
    else if (request.op === "record") this.inSync = [...new Set([from, ...request.inSync])];
    else this.endsAt = this.now + TICKS.ttlTicks;
    return true;
  }

  #acquire(from: NodeId, request: Extract<ArbiterRequest, { op: "acquire" }>): boolean {
    if (request.ifEpoch !== this.epoch) return false;
    if (request.ifInSync !== undefined && !isSameSet(request.ifInSync, this.inSync)) return false;
    if (this.record().held && this.holder !== from) return false;
    if (this.epoch > 0 && !request.force && !this.inSync.includes(from)) return false;
    this.epoch = Math.max(this.epoch + 1, request.epoch);
    this.holder = from;
    this.inSync = [...new Set([from, ...request.inSync])];
    this.released = false;
    this.endsAt = this.now + TICKS.ttlTicks;
    return true;
  }
}
