import type { LogIndex, NodeId, Position, Term } from "../../../base/index.js";
import type { Clock } from "../../../runtime/index.js";
import type { SettleRead } from "../../driver/mode.js";
import type { Refusal } from "../../driver/tickets.js";
import { ReplicationError } from "../../errors.js";

export interface RaftReadsDeps {
  readonly clock: Clock;
  /** How long a read waits for a leader, in milliseconds. */
  readonly leaderWaitMs: number;
  leader(): NodeId | null;
  readonly self: NodeId;
  /** Requests a read index (Raft's ReadIndex) from the Raft state machine. */
  requestIndex(
    level: "LEADER" | "QUORUM",
    callback: (response: { readonly index: LogIndex } | Refusal) => void,
  ): void;
  term(): Term;
  /** The newest uncommitted entry of this leader's log that writes the key. */
  blockedBy(key: string): LogIndex | undefined;
  applied(): LogIndex;
  /** Builds the error for a read that timed out waiting for a leader. */
  noLeader(): ReplicationError;
}

interface Read {
  readonly settle: SettleRead;
  readonly level: "LEADER" | "QUORUM";
  /** The key that is read, for a single-key read. */
  readonly key: string | undefined;
  readonly sinceMs: number;
}

/**
 * A read that has its read index, but waits until an uncommitted write to the same key is applied.
 */
interface BlockedRead {
  readonly read: Read;
  readonly position: Position;
  readonly until: LogIndex;
}

/**
 * Maximum number of reads waiting for uncommitted writes of their keys. Further ones fail with
 * `OVERLOADED`.
 */
const HELD_READS_MAX = 10_000;

/**
 * Runs reads that need the leader's confirmation, waiting briefly for a leader if there is none.
 */
export class RaftReads {
  readonly #deps: RaftReadsDeps;
  #parked: Read[] = [];
  #held: BlockedRead[] = [];

  constructor(deps: RaftReadsDeps) {
    this.#deps = deps;
  }

  begin(level: "LEADER" | "QUORUM", key: string | undefined, settle: SettleRead): void {
    this.#requestIndex({ settle, level, key, sinceMs: this.#deps.clock.monotonicMs() });
  }

  /**
   * Requests a read index. Only the leader has a lease, so other nodes serve a lease read as a
   * quorum read, which is at least as strong.
   */
  #requestIndex(read: Read): void {
    const leads = this.#deps.leader() === this.#deps.self;
    this.#deps.requestIndex(leads ? read.level : "QUORUM", (response) => {
      if ("refused" in response) this.#refused(read, response.refused);
      else this.#ready(read, response.index);
    });
  }

  /** RB-6: on the leader, a single-key read waits for uncommitted writes of that key. */
  #ready(read: Read, index: LogIndex): void {
    const position = { index, term: this.#deps.term() };
    const leads = this.#deps.leader() === this.#deps.self;
    const until = leads && read.key !== undefined ? this.#deps.blockedBy(read.key) : undefined;
    if (until === undefined) read.settle(position);
    else if (this.#held.length < HELD_READS_MAX) this.#held.push({ read, position, until });
    else read.settle(tooMany());
  }

  /**
   * Completes the reads whose awaited write has been applied. If leadership was lost, the other
   * waiting reads are queued for a retry. Called after every Raft state transition.
   */
  release(): void {
    if (this.#held.length === 0) return;
    const { leader, self, applied } = this.#deps;
    const leads = leader() === self;
    const rest: BlockedRead[] = [];
    for (const held of this.#held) {
      if (applied() >= held.until) held.read.settle({ ...held.position, index: held.until });
      else if (leads) rest.push(held);
      else this.#parked.push(held.read);
    }
    this.#held = rest;
  }

  #refused(read: Read, error: ReplicationError): void {
    const isRoutingError = error.code === "NOT_LEADER" || error.code === "NO_LEADER";
    if (isRoutingError && !this.#hasTimedOut(read)) this.#parked.push(read);
    else read.settle(error);
  }

  retry(): void {
    if (this.#parked.length === 0) return;
    const parked = this.#parked;
    this.#parked = [];
    for (const read of parked) {
      if (this.#deps.leader() !== null) this.#requestIndex(read);
      else if (!this.#hasTimedOut(read)) this.#parked.push(read);
      else read.settle(this.#deps.noLeader());
    }
  }

  #hasTimedOut(read: Read): boolean {
    return this.#deps.clock.monotonicMs() - read.sinceMs >= this.#deps.leaderWaitMs;
  }
}

function tooMany(): ReplicationError {
  const text = `${HELD_READS_MAX} reads are already waiting for uncommitted writes`;
  return new ReplicationError("OVERLOADED", text, { retryAfterMs: 100 });
}
