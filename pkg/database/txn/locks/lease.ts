import type { Cancel, Clock, Timers } from "../../../runtime/index.ts";
import { TXN_LIMITS } from "../limits.ts";
import type { LockService } from "./lock-service.ts";

/** A lock owner whose locks are at the leader. */
export interface LeaseHolder {
  /** The term of its locks; undefined while it holds none. */
  readonly term: number | undefined;
  /** True if its client acts on its locks without a commit, which would detect their loss. */
  readonly holdsSessionLocks: boolean;
  /** The owner has lost its locks, and its pending request will get no response. */
  lose(): void;
}

export interface LeaseDeps {
  readonly id: string;
  readonly service: Pick<LockService, "request">;
  readonly clock: Clock;
  readonly timers: Timers;
  /** False on a standalone node, whose locks cannot be lost. */
  readonly isReplicated: boolean;
}

/** This node's lease on its locks at the leader. It is renewed while any owner exists. */
export class Lease {
  readonly id: string;
  readonly #deps: LeaseDeps;
  readonly #holders = new Map<number, LeaseHolder>();
  #lastOwner = 0;
  /** When the last successful renewal was sent, in monotonic milliseconds. */
  #renewedMs = 0;
  /** A release may have been lost, which the next renewal repairs. */
  #isDirty = false;
  #cancelTimer: Cancel | undefined;
  #isClosed = false;

  constructor(deps: LeaseDeps) {
    this.id = deps.id;
    this.#deps = deps;
  }

  /** Returns a new owner number. Call `add` in the same turn if the owner may hold locks. */
  nextOwner(): number {
    this.#lastOwner += 1;
    return this.#lastOwner;
  }

  add(owner: number, holder: LeaseHolder): void {
    if (!this.#deps.isReplicated) return;
    if (this.#holders.size === 0) this.#renewedMs = this.#deps.clock.monotonicMs();
    this.#holders.set(owner, holder);
    this.#schedule();
  }

  remove(owner: number): void {
    if (this.#holders.delete(owner)) this.#isDirty = true;
  }

  /** Locks of earlier terms are void. */
  onNewTerm(term: number): void {
    for (const holder of [...this.#holders.values()])
      if (holder.term === undefined || holder.term < term) holder.lose();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
  }

  #schedule(): void {
    if (this.#isClosed || (this.#holders.size === 0 && !this.#isDirty)) return;
    this.#cancelTimer ??= this.#deps.timers.after(TXN_LIMITS.renewMs, () => {
      this.#cancelTimer = undefined;
      const silentMs = this.#deps.clock.monotonicMs() - this.#renewedMs;
      // TX-7: the lease ends here before it ends at the leader.
      if (silentMs >= TXN_LIMITS.holderLeaseMs - TXN_LIMITS.renewMs)
        for (const holder of [...this.#holders.values()])
          if (holder.holdsSessionLocks) holder.lose();
      void this.#renew();
      this.#schedule();
    });
  }

  async #renew(): Promise<void> {
    const { service, clock } = this.#deps;
    const sentMs = clock.monotonicMs();
    const holding = [...this.#holders].filter(([, { term }]) => term !== undefined);
    const owners = [...this.#holders.keys()];
    const request = { op: "renew", lease: this.id, owners, lastOwner: this.#lastOwner } as const;
    this.#isDirty = false;
    const response = await service.request(request, TXN_LIMITS.holderLeaseMs).catch(() => {});
    if (response?.kind !== "renewed") {
      const isOver = sentMs - this.#renewedMs >= TXN_LIMITS.holderLeaseMs;
      if (isOver) for (const holder of [...this.#holders.values()]) holder.lose();
      return;
    }
    this.#renewedMs = Math.max(this.#renewedMs, sentMs);
    const known = new Set(response.owners);
    for (const [owner, holder] of holding)
      if (!known.has(owner) && this.#holders.has(owner)) holder.lose();
  }
}
