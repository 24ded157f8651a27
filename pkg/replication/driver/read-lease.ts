import type { Position } from "../../base/index.js";

/**
 * Duration of a grant. It also bounds how long a loop of reads can run without yielding to the
 * event loop.
 */
const GRANT_MS = 20;

/** The number of revocations so far, in memory that the node and its client share. */
export type Revocations = Int32Array;

/**
 * DR-18: lends the leader lease to the node's client, whose reads at `LEADER` then need no message
 * between threads.
 */
export class ReadLeaseGrantor {
  readonly revocations: Revocations = new Int32Array(new SharedArrayBuffer(4));
  readonly #isReadable: (durationMs: number) => boolean;
  #isGranted = false;

  /** @param isReadable - true if the whole log is applied, and the lease lasts at least that long */
  constructor(isReadable: (durationMs: number) => boolean) {
    this.#isReadable = isReadable;
  }

  /** @returns the revocation count for which the grant is valid; undefined if there is no grant */
  grant(): number | undefined {
    if (!this.#isReadable(GRANT_MS)) return undefined;
    this.#isGranted = true;
    return Atomics.load(this.revocations, 0);
  }

  /** Call after every state transition, before any of its effects can be observed. */
  check(): void {
    if (!this.#isGranted || this.#isReadable(0)) return;
    this.#isGranted = false;
    Atomics.add(this.revocations, 0, 1);
  }
}

/** The client's side of a `ReadLeaseGrantor`. */
export class ReadLease {
  readonly #revocations: Revocations;
  #grant: { position: Position; count: number; untilMs: number } | undefined;

  constructor(revocations: Revocations) {
    this.#revocations = revocations;
  }

  /** @param requestedMs - when the read was sent; the threads' clocks have different origins */
  accept(position: Position, count: number, requestedMs: number): void {
    this.#grant = { position, count, untilMs: requestedMs + GRANT_MS };
  }

  /** The position that satisfies a read now; undefined if the node must be asked. */
  positionAt(nowMs: number): Position | undefined {
    const grant = this.#grant;
    if (grant === undefined || nowMs >= grant.untilMs) return undefined;
    return Atomics.load(this.#revocations, 0) === grant.count ? grant.position : undefined;
  }
}
