import type { LogIndex, Position, Term } from "../../../base/index.ts";
import { ReplicationError } from "../../errors.ts";
import type { LeaderRead } from "../../forwarding/index.ts";
import type { SettleRead } from "../../mode/mode.ts";
import type { Refusal } from "../../mode/tickets.ts";

export interface ReadIndexesDeps {
  leads(): boolean;
  /** Requests a read index (Raft's ReadIndex) from the Raft state machine. */
  requestIndex(
    level: "LEADER" | "QUORUM",
    callback: (response: { readonly index: LogIndex } | Refusal) => void,
  ): void;
  term(): Term;
  /** The newest uncommitted entry of this leader's log that writes the key. */
  blockedBy(key: string): LogIndex | undefined;
  applied(): LogIndex;
}

/**
 * A read that has its read index, but waits until an uncommitted write to the same key is applied.
 */
interface BlockedRead {
  readonly settle: SettleRead;
  readonly position: Position;
  readonly until: LogIndex;
}

/**
 * Maximum number of reads waiting for uncommitted writes of their keys. Further ones fail with
 * `OVERLOADED`.
 */
const HELD_READS_MAX = 10_000;

/** Obtains read indexes from the Raft core. The router retries the requests that fail. */
export class ReadIndexes {
  readonly #deps: ReadIndexesDeps;
  #held: BlockedRead[] = [];

  constructor(deps: ReadIndexesDeps) {
    this.#deps = deps;
  }

  request({ level, key }: LeaderRead, settle: SettleRead): void {
    this.#deps.requestIndex(level, (response) => {
      if ("refused" in response) settle(response.refused);
      else this.#ready(key, response.index, settle);
    });
  }

  /** RB-6: on the leader, a single-key read waits for uncommitted writes of that key. */
  #ready(key: string | undefined, index: LogIndex, settle: SettleRead): void {
    const { term, leads, blockedBy } = this.#deps;
    const position = { index, term: term() };
    const until = key !== undefined && leads() ? blockedBy(key) : undefined;
    if (until === undefined) settle(position);
    else if (this.#held.length < HELD_READS_MAX) this.#held.push({ settle, position, until });
    else settle(tooMany());
  }

  /**
   * Completes the reads whose awaited write has been applied, and fails the others if leadership was
   * lost. Called after every Raft state transition.
   */
  release(): void {
    if (this.#held.length === 0) return;
    const { leads, applied } = this.#deps;
    for (const held of this.#held.splice(0)) {
      if (applied() >= held.until) held.settle({ ...held.position, index: held.until });
      else if (leads()) this.#held.push(held);
      else held.settle(new ReplicationError("NO_LEADER", "leadership was lost during the read"));
    }
  }
}

function tooMany(): ReplicationError {
  const text = `${HELD_READS_MAX} reads are already waiting for uncommitted writes`;
  return new ReplicationError("OVERLOADED", text, { retryAfterMs: 100 });
}
