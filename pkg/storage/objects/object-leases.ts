import { ReplicationError } from "../../replication/errors.js";
import type { Clock } from "../../runtime/index.js";
import { invalid } from "../graph/validate.js";

/** Maximum duration of a lease or pin. */
const LEASE_MS_MAX = 60 * 60 * 1_000;
/** Keys that may be leased or pinned at once. */
const LEASES_MAX = 1_000_000;

interface Hold {
  leasedUntilMs: number;
  pinnedUntilMs: number;
}

export interface ObjectLeasesOptions {
  readonly clock: Clock;
  /** Maximum lease duration. Must be the same on every node. */
  readonly leaseMsMax: number;
}

/**
 * Read leases, which forbid removing an object, and soft pins, which make eviction prefer other
 * objects. Both are held in one node's memory and timed by its monotonic clock. They are not
 * replicated and not part of digests or snapshots, so a lease costs no write and cannot make
 * replicas diverge. Check them before proposing `remove` or `evict`.
 */
export class ObjectLeases {
  readonly #clock: Clock;
  readonly #leaseMsMax: number;
  readonly #holds = new Map<string, Hold>();
  #graceUntilMs: number;

  constructor({ clock, leaseMsMax }: ObjectLeasesOptions) {
    if (!(leaseMsMax > 0 && leaseMsMax <= LEASE_MS_MAX)) {
      throw invalid("leaseMsMax", `must be above 0, up to ${LEASE_MS_MAX}`);
    }
    this.#clock = clock;
    this.#leaseMsMax = leaseMsMax;
    this.#graceUntilMs = clock.monotonicMs() + leaseMsMax;
  }

  /**
   * Call when this node becomes leader. The previous leader's leases are unknown, so every object
   * counts as leased for `leaseMsMax`. A new instance starts in the same grace period.
   */
  beginLeading(): void {
    this.#graceUntilMs = this.#clock.monotonicMs() + this.#leaseMsMax;
  }

  /**
   * Protects an object from removal and eviction for `forMs`. Never shortens an existing lease.
   * @throws ReplicationError `INVALID` | `OVERLOADED`
   */
  lease(key: string, forMs: number): void {
    const hold = this.#hold(key, forMs);
    hold.leasedUntilMs = Math.max(hold.leasedUntilMs, this.#clock.monotonicMs() + forMs);
  }

  /**
   * Makes eviction prefer other objects for `forMs`. Never shortens an existing pin.
   * @throws ReplicationError `INVALID` | `OVERLOADED`
   */
  pin(key: string, forMs: number): void {
    const hold = this.#hold(key, forMs);
    hold.pinnedUntilMs = Math.max(hold.pinnedUntilMs, this.#clock.monotonicMs() + forMs);
  }

  isLeased(key: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    return nowMs < this.#graceUntilMs || nowMs < (this.#holds.get(key)?.leasedUntilMs ?? 0);
  }

  isPinned(key: string): boolean {
    return this.#clock.monotonicMs() < (this.#holds.get(key)?.pinnedUntilMs ?? 0);
  }

  /** Number of tracked keys, including expired ones that have not been swept yet. */
  get size(): number {
    return this.#holds.size;
  }

  #hold(key: string, forMs: number): Hold {
    if (!(forMs > 0 && forMs <= this.#leaseMsMax)) {
      throw invalid("forMs", `must be above 0, up to ${this.#leaseMsMax}`);
    }
    const known = this.#holds.get(key);
    if (known !== undefined) return known;
    if (this.#holds.size >= LEASES_MAX) this.#sweep();
    const created = { leasedUntilMs: 0, pinnedUntilMs: 0 };
    this.#holds.set(key, created);
    return created;
  }

  #sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { leasedUntilMs, pinnedUntilMs }] of this.#holds) {
      if (leasedUntilMs <= nowMs && pinnedUntilMs <= nowMs) this.#holds.delete(key);
    }
    if (this.#holds.size < LEASES_MAX) return;
    throw new ReplicationError("OVERLOADED", `${LEASES_MAX} objects are leased or pinned`, {
      hint: "wait for leases to expire, or use shorter leases",
    });
  }
}
