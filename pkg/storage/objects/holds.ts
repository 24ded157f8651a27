import { ReplicationError } from "../../replication/errors.ts";
import type { Clock } from "../../runtime/index.ts";

/** Keys that are tracked at once. */
const HOLDS_MAX = 1_000_000;
/** A full table forgets this many of the least recently used keys. */
const SWEPT_KEYS = HOLDS_MAX / 10;

export interface Hold {
  /** The lookups in progress, each of which may end in a lease. */
  readers: number;
  leasedUntilMs: number;
  pinnedUntilMs: number;
  /** The log index at the last read, and that read's number on this node; 0 if there was none. */
  readIndex: number;
  readNumber: number;
}

/** The leases, pins and last reads of a leader's objects. */
export class Holds {
  readonly #clock: Clock;
  /** The least recently used key comes first. */
  readonly #holds = new Map<string, Hold>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#holds.size;
  }

  get(key: string): Readonly<Hold> | undefined {
    return this.#holds.get(key);
  }

  isLeased(key: string): boolean {
    const hold = this.#holds.get(key);
    return hold !== undefined && isLeased(hold, this.#clock.monotonicMs());
  }

  isPinned(key: string): boolean {
    return this.#clock.monotonicMs() < (this.#holds.get(key)?.pinnedUntilMs ?? 0);
  }

  /** @throws ReplicationError `OVERLOADED` */
  use(key: string): Hold {
    const hold = this.#holds.get(key) ?? {
      readers: 0,
      leasedUntilMs: 0,
      pinnedUntilMs: 0,
      readIndex: 0,
      readNumber: 0,
    };
    this.#holds.delete(key);
    if (this.#holds.size >= HOLDS_MAX) this.#sweep();
    this.#holds.set(key, hold);
    return hold;
  }

  /** Forgets a key that nothing protects. */
  release(key: string): void {
    if (!this.isLeased(key) && !this.isPinned(key)) this.#holds.delete(key);
  }

  #sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, hold] of this.#holds) {
      if (!isLeased(hold, nowMs) && hold.pinnedUntilMs <= nowMs) this.#holds.delete(key);
      if (this.#holds.size <= HOLDS_MAX - SWEPT_KEYS) return;
    }
    if (this.#holds.size < HOLDS_MAX) return;
    throw new ReplicationError("OVERLOADED", `${HOLDS_MAX} objects are leased or pinned`, {
      hint: "wait for leases to expire, or use shorter leases",
    });
  }
}

function isLeased({ readers, leasedUntilMs }: Hold, nowMs: number): boolean {
  return readers > 0 || nowMs < leasedUntilMs;
}
