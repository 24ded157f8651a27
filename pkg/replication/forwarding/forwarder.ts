import type { NodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import type { Answer, Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { noAnswer } from "../no-answer.js";

export interface ForwarderParts {
  readonly clock: Clock;
  /** Longest that a write looks for a leader before it is refused, in milliseconds. */
  readonly patienceMs: number;
  /** Longest that a write whose fate is unknown is tried again under its request id. */
  readonly retryMs: number;
  readonly self: NodeId;
  /** Who leads, as far as this node knows. */
  leader(): NodeId | null;
  /** Into this node's own core. */
  append(writes: readonly Write[]): void;
  /** To another node; rejects when no answer came, whatever became of the writes. */
  forward(leader: NodeId, writes: readonly ForwardedWrite[]): Promise<readonly Answer[]>;
  /** What the writes are told that nobody has taken. */
  noLeader(): ReplicationError;
}

/** What another node is told of a write. */
export type ForwardedWrite = Pick<Write, "payload" | "durability">;

/** A write until its last attempt. Its own `onAnswer` takes the answer to each attempt. */
interface Attempted extends Write {
  readonly onLastAnswer: Write["onAnswer"];
  readonly sinceMs: number;
  /** Some attempt may have been logged: only an answer or the end of patience settles it. */
  maybe: boolean;
}

/** Refusals that say nothing about the write, only that this was not the place or the moment. */
const ELSEWHERE: ReadonlySet<string> = new Set(["NOT_LEADER", "NO_LEADER"]);

/**
 * Finds the leader for this node's writes. A write is tried again while leaders change: its request
 * id makes sure that it takes effect once, however often it was logged (D9).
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

  /** Tries again what waits for a leader; called at every tick and when the leader changes. */
  retry(): void {
    if (this.#parked.length === 0) return;
    if (this.#parts.leader() !== null) this.#send(this.#parked.splice(0));
    else this.#expire();
  }

  /** Writes that nobody has taken are refused: this node is leaving. */
  close(): void {
    const error = new ReplicationError("SHUTTING_DOWN", "this node is stopping");
    for (const write of this.#parked.splice(0)) refuse(write, error);
  }

  #goesOn(write: Attempted, error: ReplicationError): boolean {
    if (error.details.committed !== undefined) return false;
    const unknown = error.code === "COMMIT_UNKNOWN";
    if (unknown) write.maybe = true;
    // An earlier attempt may be what is in the way, or have been cut: only time tells.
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

/** A leader that stops hands over: that is its end, not that of the write. */
function fromLeader(answer: Answer | undefined): Answer {
  if (answer === undefined) {
    return { refused: new ReplicationError("COMMIT_UNKNOWN", "an answer is missing") };
  }
  if (!("refused" in answer) || answer.refused.code !== "SHUTTING_DOWN") return answer;
  return { refused: new ReplicationError("NO_LEADER", answer.refused.message) };
}
