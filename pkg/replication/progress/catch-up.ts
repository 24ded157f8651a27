import type { LogIndex, Term } from "../../base/index.ts";

/** A follower that lags and applies nothing for this long is stalled, in milliseconds. */
const STALL_MS = 5_000;

/**
 * A connection that outlasts a partition first delivers the heartbeats that were queued during it,
 * with old commit indexes. This is the time allowed for them to drain, in milliseconds.
 */
const DRAIN_MS = 200;

/** A node's position relative to its leader. */
export interface ReplicaPosition {
  readonly term: Term;
  readonly leads: boolean;
  readonly applied: LogIndex;
  /** The leader's commit index as last received; null while no leader is in contact. */
  readonly leaderCommit: LogIndex | null;
  /**
   * A condition that keeps the node from being ready whatever its applied index, such as a snapshot
   * install; null if there is none.
   */
  readonly notReadyReason: string | null;
}

/**
 * RB-15: decides whether a node's state is recent enough to serve clients. Contact with a leader
 * fixes a target, the leader's commit index at that moment. The target does not move with later
 * writes, so a follower becomes ready under any load that it can keep up with.
 */
export class CatchUp {
  #position: ReplicaPosition | undefined;
  /** The term in which the current leader made contact; null while no leader is in contact. */
  #contactTerm: Term | null = null;
  #target: LogIndex | null = null;
  #progressMs = 0;
  #lastContactTerm: Term | null = null;
  #drainedMs = Number.NEGATIVE_INFINITY;
  /** The leader's commit index after the queued heartbeats were received. */
  #drainedCommit = 0;

  /** Records the node's current position. Called after every step of the replication protocol. */
  observe(position: ReplicaPosition, nowMs: number): void {
    const { term, applied, leaderCommit } = position;
    const before = this.#position;
    const wasLagging = before !== undefined && before.applied < (before.leaderCommit ?? 0);
    if (!wasLagging || applied !== before.applied) this.#progressMs = nowMs;
    if (leaderCommit !== null && term !== this.#contactTerm) {
      const isResumed = term === this.#lastContactTerm && !position.leads;
      this.#target = leaderCommit;
      this.#lastContactTerm = term;
      this.#drainedMs = isResumed ? nowMs + DRAIN_MS : nowMs;
      this.#drainedCommit = leaderCommit;
    }
    if (leaderCommit !== null && nowMs < this.#drainedMs) this.#drainedCommit = leaderCommit;
    this.#contactTerm = leaderCommit === null ? null : term;
    this.#position = position;
  }

  get position(): ReplicaPosition | undefined {
    return this.#position;
  }

  /**
   * The index that this node must apply to be ready: the leader's commit index at first contact.
   * Null until a leader has made contact.
   */
  get target(): LogIndex | null {
    return this.#target;
  }

  /** @returns why this node is not ready; null when it is */
  reason(nowMs: number): string | null {
    if (this.#position === undefined) return null;
    const { leads, applied, leaderCommit, notReadyReason } = this.#position;
    if (notReadyReason !== null) return notReadyReason;
    if (this.#target === null) return applied === 0 ? "empty: waiting for a leader" : null;
    const idleMs = nowMs - this.#progressMs;
    if (!leads && applied < (leaderCommit ?? 0) && idleMs >= STALL_MS) {
      const seconds = Math.floor(idleMs / 1_000);
      return `stalled at entry ${applied} for ${seconds} s; the leader has committed ${leaderCommit}`;
    }
    if (applied < this.#drainedCommit)
      return `catching up: applied ${applied} of ${this.#drainedCommit}`;
    return nowMs < this.#drainedMs ? "catching up: contact with the leader has just resumed" : null;
  }
}
