import type { NodeId, Term } from "../../../pkg/base/index.ts";
import type { ArbiterRequest } from "../../../pkg/replication/ha-standby/core/index.ts";
import type { LeaseRecord } from "../../../pkg/replication/ports/index.ts";

export interface ArbiterResponse {
  readonly ok: boolean;
  readonly record: LeaseRecord;
}

/** A linearizable lease register with its own clock, standing in for a witness or etcd. */
export class SimArbiter {
  readonly now: () => number;
  /** The lease TTL in simulation time, including this clock's drift. */
  readonly ttl: number;
  epoch = 0;
  holder: NodeId | null = null;
  inSync: readonly NodeId[] = [];
  /** The holder before the newest grant. */
  before: NodeId | null = null;
  /** The newest grant was for a forced promotion, and no node has become primary since. */
  forced = false;
  #endsAt = 0;
  #released = false;

  constructor(now: () => number, ttl: number) {
    this.now = now;
    this.ttl = ttl;
  }

  record(): LeaseRecord {
    const held = this.holder !== null && !this.#released && this.now() < this.#endsAt;
    return { epoch: this.epoch as Term, holder: this.holder, inSync: this.inSync, held };
  }

  /** Simulates a restart: an unreleased lease counts as held for one more TTL. */
  restart(): void {
    if (!this.#released) this.#endsAt = this.now() + this.ttl;
  }

  handle(from: NodeId, request: ArbiterRequest): ArbiterResponse {
    const ok = this.#decide(from, request);
    return { ok, record: this.record() };
  }

  #decide(from: NodeId, request: ArbiterRequest): boolean {
    if (request.op === "read") return true;
    if (request.op === "acquire") return this.#acquire(from, request);
    if (this.holder !== from || this.epoch !== request.epoch) return false;
    if (request.op === "release") {
      this.#released = true;
      return true;
    }
    if (this.#released) return false;
    if (request.op === "record") this.inSync = [...new Set([from, ...request.inSync])];
    else this.#endsAt = this.now() + this.ttl;
    return true;
  }

  #isInSyncSet(inSync: readonly NodeId[] = this.inSync): boolean {
    return [...inSync].sort().join() === [...this.inSync].sort().join();
  }

  #acquire(from: NodeId, request: Extract<ArbiterRequest, { op: "acquire" }>): boolean {
    if (this.record().held && this.holder !== from) return false;
    if (request.ifEpoch !== this.epoch) return false;
    if (!this.#isInSyncSet(request.ifInSync)) return false;
    if (this.epoch > 0 && !request.force && !this.inSync.includes(from)) return false;
    this.epoch = Math.max(this.epoch + 1, request.epoch);
    this.before = this.holder;
    this.holder = from;
    this.inSync = [...new Set([from, ...request.inSync])];
    this.#released = false;
    this.#endsAt = this.now() + this.ttl;
    return true;
  }
}
