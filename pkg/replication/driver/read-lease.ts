import type { LogIndex, Position, Term } from "../../base/index.js";
import type { CoreView } from "./effects.js";

/**
 * Duration of a grant. It also bounds how long a loop of reads can run without yielding to the
 * event loop.
 */
const GRANT_MS = 20;

/** A grant that is not renewed is revoked after this many state transitions, each of which it slows. */
const CHECKS_MAX = 1_000;

/** Memory that the node and its client share. */
export type LeaseMemory = BigInt64Array;

/** The number of revocations so far. */
const REVOCATIONS = 0;
/** The applied index if no later entry is committed, and otherwise `NONE`. */
const COMMITTED = 1;
/** The applied index if the log has no later entry, and otherwise `NONE`. */
const LAST = 2;
const NONE = -1n;

export interface GrantorDeps {
  /** True if the node may serve reads, and its lease lasts at least that long. */
  isReadable(durationMs: number): boolean;
  view(): Pick<CoreView, "term" | "commitIndex" | "lastIndex">;
  applied(): Position;
}

/**
 * DR-18: lends the leader lease to the node's client, whose reads at `LEADER` then need no message
 * between threads.
 */
export class ReadLeaseGrantor {
  readonly memory: LeaseMemory = new BigInt64Array(new SharedArrayBuffer(24));
  readonly #deps: GrantorDeps;
  /** 0 while there is no grant. */
  #checksLeft = 0;

  constructor(deps: GrantorDeps) {
    this.#deps = deps;
  }

  /** @returns the revocation count for which the grant is valid; undefined if there is no grant */
  grant(): number | undefined {
    if (!this.#publish(GRANT_MS)) return undefined;
    this.#checksLeft = CHECKS_MAX;
    return Number(Atomics.load(this.memory, REVOCATIONS));
  }

  /** Call after every state transition, before any of its effects can be observed. */
  check(): void {
    if (this.#checksLeft === 0) return;
    this.#checksLeft = this.#publish(0) ? this.#checksLeft - 1 : 0;
    if (this.#checksLeft === 0) Atomics.add(this.memory, REVOCATIONS, 1n);
  }

  /** @returns false if the lease cannot be lent for that long */
  #publish(durationMs: number): boolean {
    if (!this.#deps.isReadable(durationMs)) return false;
    const { term, commitIndex, lastIndex = Infinity } = this.#deps.view();
    const applied = this.#deps.applied();
    // A leader knows the commit index only once an entry of its own term has committed.
    if (applied.term !== term) return false;
    const index = BigInt(applied.index);
    Atomics.store(this.memory, LAST, applied.index < lastIndex ? NONE : index);
    Atomics.store(this.memory, COMMITTED, applied.index < commitIndex ? NONE : index);
    return true;
  }
}

/** The client's side of a `ReadLeaseGrantor`. */
export class ReadLease {
  readonly #memory: LeaseMemory;
  #grant: { term: Term; count: bigint; untilMs: number } | undefined;

  constructor(memory: LeaseMemory) {
    this.#memory = memory;
  }

  /** @param requestedMs - when the read was sent; the threads' clocks have different origins */
  accept({ term }: Position, count: number, requestedMs: number): void {
    this.#grant = { term, count: BigInt(count), untilMs: requestedMs + GRANT_MS };
  }

  /** The position that satisfies a read now; undefined if the node must be asked. */
  positionAt(nowMs: number, ignoresUncommitted: boolean): Position | undefined {
    const grant = this.#grant;
    if (grant === undefined || nowMs >= grant.untilMs) return undefined;
    // In this order, the index cannot belong to a later grant.
    const index = Atomics.load(this.#memory, ignoresUncommitted ? COMMITTED : LAST);
    if (index === NONE || Atomics.load(this.#memory, REVOCATIONS) !== grant.count) return undefined;
    return { index: Number(index) as LogIndex, term: grant.term };
  }
}
