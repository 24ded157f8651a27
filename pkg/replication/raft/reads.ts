import type { LogIndex, NodeId, Position, Term } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { SettleRead } from "../driver/mode.js";
import type { Refusal } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";

export interface RaftReadsParts {
  readonly clock: Clock;
  /** How long a read waits for a leader, in milliseconds. */
  readonly patienceMs: number;
  leader(): NodeId | null;
  readonly self: NodeId;
  /** Requests a read index from the core. */
  ask(
    level: "LEADER" | "QUORUM",
    owner: (answer: { readonly index: LogIndex } | Refusal) => void,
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

/** A confirmed read of a key that an uncommitted entry writes. */
interface Held {
  readonly read: Read;
  readonly position: Position;
  readonly until: LogIndex;
}

/** Maximum number of reads waiting for blocked keys. Further ones fail with `OVERLOADED`. */
const HELD_READS_MAX = 10_000;

/**
 * Runs reads that need the leader's confirmation, waiting briefly for a leader if there is none.
 */
export class RaftReads {
  readonly #parts: RaftReadsParts;
  #parked: Read[] = [];
  #held: Held[] = [];

  constructor(parts: RaftReadsParts) {
    this.#parts = parts;
  }

  begin(level: "LEADER" | "QUORUM", key: string | undefined, settle: SettleRead): void {
    this.#ask({ settle, level, key, sinceMs: this.#parts.clock.monotonicMs() });
  }

  /** Only the leader has a lease. Other nodes use a quorum read, which is at least as strong. */
  #ask(read: Read): void {
    const leads = this.#parts.leader() === this.#parts.self;
    this.#parts.ask(leads ? read.level : "QUORUM", (answer) => {
      if ("refused" in answer) this.#refused(read, answer.refused);
      else this.#ready(read, answer.index);
    });
  }

  /** RB-6: on the leader, a single-key read waits for uncommitted writes of that key. */
  #ready(read: Read, index: LogIndex): void {
    const position = { index, term: this.#parts.term() };
    const leads = this.#parts.leader() === this.#parts.self;
    const until = leads && read.key !== undefined ? this.#parts.blockedBy(read.key) : undefined;
    if (until === undefined) read.settle(position);
    else if (this.#held.length < HELD_READS_MAX) this.#held.push({ read, position, until });
    else read.settle(tooMany());
  }

  /** Releases reads whose key is no longer blocked. Called after every step. */
  release(): void {
    if (this.#held.length === 0) return;
    const { leader, self, applied } = this.#parts;
    const leads = leader() === self;
    const rest: Held[] = [];
    for (const held of this.#held) {
      if (applied() >= held.until) held.read.settle({ ...held.position, index: held.until });
      else if (leads) rest.push(held);
      else this.#parked.push(held.read);
    }
    this.#held = rest;
  }

  #refused(read: Read, error: ReplicationError): void {
    const elsewhere = error.code === "NOT_LEADER" || error.code === "NO_LEADER";
    if (elsewhere && !this.#isLate(read)) this.#parked.push(read);
    else read.settle(error);
  }

  retry(): void {
    if (this.#parked.length === 0) return;
    const parked = this.#parked;
    this.#parked = [];
    for (const read of parked) {
      if (this.#parts.leader() !== null) this.#ask(read);
      else if (!this.#isLate(read)) this.#parked.push(read);
      else read.settle(this.#parts.noLeader());
    }
  }

  #isLate(read: Read): boolean {
    return this.#parts.clock.monotonicMs() - read.sinceMs >= this.#parts.patienceMs;
  }
}

function tooMany(): ReplicationError {
  const text = `${HELD_READS_MAX} reads are already waiting for uncommitted writes`;
  return new ReplicationError("OVERLOADED", text, { retryAfterMs: 100 });
}
