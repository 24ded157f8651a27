import type { NodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { Answer, Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { noAnswer } from "../no-answer.js";

export interface ForwarderParts {
  readonly clock: Clock;
  /** How long a write waits for a leader before it is refused, in milliseconds. */
  readonly patienceMs: number;
  /** How long a write with an unknown outcome is retried under its request id, in milliseconds. */
  readonly retryMs: number;
  readonly self: NodeId;
  /** The leader known to this node. */
  leader(): NodeId | null;
  /** Proposes writes to the local core. */
  append(writes: readonly Write[]): void;
  /** Sends writes to the leader. Rejects if no response arrives; their outcome is then unknown. */
  forward(leader: NodeId, writes: readonly ForwardedWrite[]): Promise<readonly Answer[]>;
  /** Builds the error for writes that timed out waiting for a leader. */
  noLeader(): ReplicationError;
}

/** The fields of a write that are sent to the leader. */
export type ForwardedWrite = Pick<Write, "payload" | "durability">;

/** A write across its retries. `onAnswer` receives the result of each attempt. */
interface Attempted extends Write {
  readonly onLastAnswer: Write["onAnswer"];
  readonly sinceMs: number;
  /** An earlier attempt may have been appended, so a later refusal no longer proves failure. */
  maybe: boolean;
}

/** Errors that concern routing, not the write itself, and are therefore retried. */
const ELSEWHERE: ReadonlySet<string> = new Set(["NOT_LEADER", "NO_LEADER"]);

/**
 * Routes this node's writes to the leader and retries them across leader changes. The request id
 * makes a write take effect once, even if it is appended several times.
 */
export class Forwarder {
  readonly #parts: ForwarderParts;
  #parked: Attempted[] = [];

  constructor(parts: ForwarderParts) {
    this.#parts = parts;
  }

  submit(writes: readonly Write[]): void {
    const sinceMs = this.#parts.clock.monotonicMs();
    const attempted = writes.map(({ payload, durability, onAnswer: onLastAnswer }) => {
      const onAnswer = (answer: Answer) => this.#answered(write, answer);
      const write: Attempted = {
        payload,
        durability,
        onAnswer,
        onLastAnswer,
        sinceMs,
        maybe: false,
      };
      return write;
    });
    this.#send(attempted);
  }

  #answered(write: Attempted, answer: Answer): void {
    if (!("refused" in answer)) write.onLastAnswer(answer);
    else if (this.#goesOn(write, answer.refused)) this.#parked.push(write);
    else refuse(write, answer.refused);
  }

  /** Retries the writes that wait for a leader. Called on every tick and on leader change. */
  retry(): void {
    if (this.#parked.length === 0) return;
    if (this.#parts.leader() !== null) this.#send(this.#parked.splice(0));
    else this.#expire();
  }

  /** Refuses the writes that still wait for a leader. */
  close(): void {
    const error = new ReplicationError("SHUTTING_DOWN", "this node is stopping");
    for (const write of this.#parked.splice(0)) refuse(write, error);
  }

  #goesOn(write: Attempted, error: ReplicationError): boolean {
    if (error.details.committed !== undefined) return false;
    const unknown = error.code === "COMMIT_UNKNOWN";
    if (unknown) write.maybe = true;
    // The key may be blocked by this write's own earlier attempt, which will commit or be
    // truncated.
    const inTheWay = write.maybe && error.code === "KEY_BLOCKED";
    if (!unknown && !inTheWay && !ELSEWHERE.has(error.code)) return false;
    return !this.#isLate(write);
  }

  #isLate(write: Attempted): boolean {
    const { clock, patienceMs, retryMs } = this.#parts;
    return clock.monotonicMs() - write.sinceMs >= (write.maybe ? retryMs : patienceMs);
  }

  #send(writes: readonly Attempted[]): void {
    const leader = this.#parts.leader();
    if (leader === null) this.#parked.push(...writes);
    else if (leader === this.#parts.self) this.#parts.append(writes);
    else void this.#forward(leader, writes);
  }

  async #forward(leader: NodeId, writes: readonly Write[]): Promise<void> {
    let answers: readonly Answer[];
    try {
      answers = await this.#parts.forward(leader, writes);
    } catch (error) {
      const refused = noAnswer(leader, error);
      answers = writes.map(() => ({ refused }));
    }
    for (const [at, write] of writes.entries()) write.onAnswer(fromLeader(answers[at]));
  }

  #expire(): void {
    const late = this.#parked.filter((write) => this.#isLate(write));
    if (late.length === 0) return;
    this.#parked = this.#parked.filter((write) => !late.includes(write));
    const error = this.#parts.noLeader();
    for (const write of late) refuse(write, error);
  }
}

function refuse(write: Attempted, error: ReplicationError): void {
  const isTrue = !write.maybe || error.code === "COMMIT_UNKNOWN";
  const message = `the write may or may not take effect: ${error.message}`;
  write.onLastAnswer({ refused: isTrue ? error : new ReplicationError("COMMIT_UNKNOWN", message) });
}

/**
 * Maps the leader's `SHUTTING_DOWN` to `NO_LEADER`, so that the write is retried on its successor.
 */
function fromLeader(answer: Answer | undefined): Answer {
  if (answer === undefined) {
    return {
      refused: new ReplicationError(
        "COMMIT_UNKNOWN",
        "the leader's response has no result for this write",
      ),
    };
  }
  if (!("refused" in answer) || answer.refused.code !== "SHUTTING_DOWN") return answer;
  return { refused: new ReplicationError("NO_LEADER", answer.refused.message) };
}
