import type { LogIndex, Position, Term } from "../../base/index.ts";
import type { CoreView } from "../core/effects.ts";
import type { ReadLevel } from "../replicator.ts";
import { mirroredGrant, NO_GRANT } from "./lease-mirror.ts";

/**
 * Duration of a grant. It also bounds how long a loop of reads can run without yielding to the
 * event loop.
 */
export const GRANT_MS = 20;

/** A grant that is not renewed is revoked after this many state transitions, each of which it slows. */
const CHECKS_MAX = 1_000;

/** Memory that the node and its client share. */
export type LeaseMemory = BigInt64Array;

/** The number of revocations so far. */
const REVOCATIONS = 0;
/** The commit index, negated until it is applied. */
const COMMITTED = 1;
/** The last index of the log, negated until it is applied. */
const LAST = 2;
/** The position of the last write that the client has acknowledged. Only the client writes these. */
const ACKNOWLEDGED_INDEX = 3;
const ACKNOWLEDGED_TERM = 4;
/** 1 once the client has readers in other processes. */
const NEEDS_MIRROR = 5;
const MEMORY_BYTES = 6 * BigInt64Array.BYTES_PER_ELEMENT;

/** Permits reads at `ONE` from the shared memory, and with `isLeader` also at `LEADER`. */
export interface Grant {
  /** The grant is valid until the number of revocations changes. */
  readonly revocations: bigint;
  readonly term: Term;
  readonly isLeader: boolean;
}

export interface GrantorDeps {
  /** True if the node may serve reads at `LEADER`, and its lease lasts at least that long. */
  isReadable(durationMs: number): boolean;
  isLocallyReadable(): boolean;
  view(): Pick<CoreView, "term" | "commitIndex" | "lastIndex">;
  applied(): Position;
  /** See `LeaseMirror`. */
  mirror?(value: number): void;
}

/** DR-18: lets the node's client pass read barriers without a message between threads. */
export class ReadLeaseGrantor {
  readonly memory: LeaseMemory = new BigInt64Array(new SharedArrayBuffer(MEMORY_BYTES));
  readonly #deps: GrantorDeps;
  /** 0 while there is no grant. */
  #checksLeft = 0;
  /** Whether any grant since the last revocation has lent the leader's lease. */
  #hasLentLease = false;
  /** The last position that was published since the last revocation. */
  #applied: Position | undefined;
  #isMirrored = false;

  constructor(deps: GrantorDeps) {
    this.#deps = deps;
  }

  grant(): Grant | undefined {
    if (!this.#deps.isLocallyReadable() || !this.#publish()) return undefined;
    const isLeader = this.#deps.isReadable(GRANT_MS);
    this.#hasLentLease ||= isLeader;
    this.#checksLeft = CHECKS_MAX;
    this.#isMirrored ||= Atomics.load(this.memory, NEEDS_MIRROR) === 1n;
    if (this.#isMirrored) this.#mirror();
    const { term } = this.#applied as Position;
    return { revocations: Atomics.load(this.memory, REVOCATIONS), term, isLeader };
  }

  /** Call after every state transition, before any of its effects can be observed. */
  check(): void {
    if (this.#checksLeft === 0) return;
    const holds = this.#hasLentLease ? this.#deps.isReadable(0) : this.#deps.isLocallyReadable();
    this.#checksLeft = holds && this.#publish() ? this.#checksLeft - 1 : 0;
    if (this.#isMirrored) this.#mirror();
    if (this.#checksLeft > 0) return;
    Atomics.add(this.memory, REVOCATIONS, 1n);
    this.#hasLentLease = false;
    this.#applied = undefined;
  }

  #mirror(): void {
    const isValid = this.#checksLeft > 0 && Atomics.load(this.memory, COMMITTED) >= 0n;
    this.#deps.mirror?.(isValid ? mirroredGrant(Atomics.load(this.memory, REVOCATIONS)) : NO_GRANT);
  }

  /** @returns false if the term has changed, or the state was rolled back */
  #publish(): boolean {
    const { term, commitIndex, lastIndex = Number.MAX_SAFE_INTEGER } = this.#deps.view();
    const applied = this.#deps.applied();
    const before = this.#applied ?? applied;
    // A leader knows the commit index only once an entry of its own term has committed.
    if (applied.term !== term || before.term !== term || applied.index < before.index) return false;
    const { index } = applied;
    this.#applied = applied;
    Atomics.store(this.memory, LAST, BigInt(index < lastIndex ? -lastIndex : index));
    Atomics.store(this.memory, COMMITTED, BigInt(index < commitIndex ? -commitIndex : index));
    return true;
  }
}

interface HeldGrant {
  readonly grant: Grant;
  readonly untilMs: number;
  /** A write that was acknowledged before the grant may have been rolled back on a full disk. */
  readonly acknowledgedIndex: bigint;
}

/** The rest of a leader's grant, for a third thread. */
export interface LentGrant {
  readonly grant: Grant;
  readonly leftMs: number;
}

/** The client's side of a `ReadLeaseGrantor`. A position is undefined if the node must be asked. */
export class ReadLease {
  readonly memory: LeaseMemory;
  #local: HeldGrant | undefined;
  #leader: HeldGrant | undefined;

  constructor(memory: LeaseMemory) {
    this.memory = memory;
  }

  /**
   * @param level - of the read. One at `ONE` does not advance the node's clock, so it lends no lease.
   * @param requestedMs - when the read was sent; the threads' clocks have different origins
   */
  accept(grant: Grant, level: ReadLevel, requestedMs: number, durationMs: number = GRANT_MS): void {
    const { acknowledgedIndex } = this;
    this.#local = { grant, untilMs: requestedMs + durationMs, acknowledgedIndex };
    if (grant.isLeader && level === "LEADER") this.#leader = this.#local;
  }

  lend(nowMs: number): LentGrant | undefined {
    return this.#leader && { grant: this.#leader.grant, leftMs: this.#leader.untilMs - nowMs };
  }

  /** Makes the node mirror the grants that it gives from now on. */
  requestMirror(): void {
    Atomics.store(this.memory, NEEDS_MIRROR, 1n);
  }

  get acknowledgedIndex(): bigint {
    return Atomics.load(this.memory, ACKNOWLEDGED_INDEX);
  }

  publishAcknowledged({ index, term }: Position): void {
    // In this order, a thread that has read the term cannot read an index of an earlier term.
    Atomics.store(this.memory, ACKNOWLEDGED_INDEX, BigInt(index));
    Atomics.store(this.memory, ACKNOWLEDGED_TERM, BigInt(term));
  }

  /** @param hasKey - the read must wait for the uncommitted writes of a key */
  leaderPosition(nowMs: number, hasKey: boolean): Position | undefined {
    return this.#positionAt(nowMs, this.#leader, hasKey ? LAST : COMMITTED);
  }

  /** @param limitsLag - the read has a limit, and only the node knows how far a follower lags */
  localPosition(nowMs: number, limitsLag: boolean): Position | undefined {
    if (limitsLag && !this.#local?.grant.isLeader) return undefined;
    return this.#positionAt(nowMs, this.#local, COMMITTED);
  }

  #positionAt(nowMs: number, held: HeldGrant | undefined, cell: number): Position | undefined {
    if (held === undefined || nowMs >= held.untilMs) return undefined;
    const index = Atomics.load(this.memory, cell);
    if (index < 0n && !this.#hasAcknowledged(held, -index)) return undefined;
    // Checked last, so that the index cannot belong to a later grant.
    if (Atomics.load(this.memory, REVOCATIONS) !== held.grant.revocations) return undefined;
    return { index: Math.abs(Number(index)) as LogIndex, term: held.grant.term };
  }

  /** DR-16: on a leader, the client can learn before the node that its write is applied. */
  #hasAcknowledged({ grant, acknowledgedIndex }: HeldGrant, index: bigint): boolean {
    if (!grant.isLeader || index <= acknowledgedIndex) return false;
    const term = Number(Atomics.load(this.memory, ACKNOWLEDGED_TERM));
    return term === grant.term && this.acknowledgedIndex === index;
  }
}
