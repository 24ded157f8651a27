import type { LogIndex, NodeId, Position, Term } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { SettleRead } from "../driver/mode.js";
import type { Refusal } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";

export interface RaftReadsParts {
  readonly clock: Clock;
  /** Longest that a read looks for a leader, in milliseconds. */
  readonly patienceMs: number;
  leader(): NodeId | null;
  readonly self: NodeId;
  /** Into the core, which answers with the index that the read must see. */
  ask(
    level: "LEADER" | "QUORUM",
    owner: (answer: { readonly index: LogIndex } | Refusal) => void,
  ): void;
  term(): Term;
  /** The newest uncommitted entry of this leader's log that writes the key. */
  blockedBy(key: string): LogIndex | undefined;
  applied(): LogIndex;
  /** What a read is told that has found no leader in time. */
  noLeader(): ReplicationError;
}

interface Read {
  readonly settle: SettleRead;
  readonly level: "LEADER" | "QUORUM";
  /** The one thing that it looks at, if it is one. */
  readonly key: string | undefined;
  readonly sinceMs: number;
}

/** A confirmed read of a key that an uncommitted entry writes. */
interface Held {
  readonly read: Read;
  readonly position: Position;
  readonly until: LogIndex;
}

/** Reads that may wait for keys under way; one more is `OVERLOADED`. */
const HELD_READS_MAX = 10_000;

/** Reads that need the leader's word; while there is no leader they wait a moment for one. */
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

  /** Only the leader has a lease; any other node asks it, which promises no less. */
  #ask(read: Read): void {
    const leads = this.#parts.leader() === this.#parts.self;
    this.#parts.ask(leads ? read.level : "QUORUM", (answer) => {
      if ("refused" in answer) this.#refused(read, answer.refused);
      else this.#ready(read, answer.index);
    });
  }

  /** RB-6: a leader's own reads wait for what is under way to the key they look at. */
  #ready(read: Read, index: LogIndex): void {
    const position = { index, term: this.#parts.term() };
    const leads = this.#parts.leader() === this.#parts.self;
    const until = leads && read.key !== undefined ? this.#parts.blockedBy(read.key) : undefined;
    if (until === undefined) read.settle(position);
    else if (this.#held.length < HELD_READS_MAX) this.#held.push({ read, position, until });
    else read.settle(tooMany());
  }

  /** Looks after reads that wait for a key; called after every step. */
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
  const text = `${HELD_READS_MAX} reads wait for writes under way already`;
  return new ReplicationError("OVERLOADED", text, { retryAfterMs: 100 });
}
