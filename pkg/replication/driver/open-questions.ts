import { type Deferred, deferred, type NodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import { ReplicationError } from "../errors.js";
import { MessageType, type PeerMessage } from "../ports/index.js";

/** Maximum number of pending requests per peer and kind. One more evicts the oldest. */
const OPEN_QUESTIONS_MAX = 4_096;
/** The empty response to a message that needs no response of its own. */
export const TAKEN: PeerMessage = { type: MessageType.taken, payload: null };

interface Question {
  readonly answer: Deferred<PeerMessage>;
  /** The last index that the request carried; 0 if it had no entries. */
  readonly upTo: number;
  readonly sinceMs: number;
}

/** Requests from peers that are waiting for the core's response. */
export class OpenQuestions {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #open: {
    readonly from: NodeId;
    readonly kind: string;
    readonly questions: Question[];
  }[] = [];

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  ask(from: NodeId, kind: string, upTo: number): Promise<PeerMessage> {
    let questions = this.#of(from, kind);
    if (questions === undefined) {
      questions = [];
      this.#open.push({ from, kind, questions });
    }
    if (questions.length >= OPEN_QUESTIONS_MAX)
      drop(questions.shift(), "too many pending requests");
    const answer = deferred<PeerMessage>();
    questions.push({ answer, upTo, sinceMs: this.#clock.monotonicMs() });
    return answer.promise;
  }

  /**
   * Sends `message` to the oldest request, and an empty acknowledgement to later ones that `upTo`
   * covers, since one sync may acknowledge many appends.
   * @returns false if no request was pending
   */
  answer(to: NodeId, kind: string, message: PeerMessage, upTo: number): boolean {
    const questions = this.#of(to, kind);
    const oldest = questions?.shift();
    oldest?.answer.resolve(message);
    let next = questions?.[0];
    while (next !== undefined && next.upTo > 0 && next.upTo <= upTo) {
      questions?.shift()?.answer.resolve(TAKEN);
      next = questions?.[0];
    }
    return oldest !== undefined;
  }

  #of(from: NodeId, kind: string): Question[] | undefined {
    return this.#open.find((one) => one.kind === kind && one.from === from)?.questions;
  }

  /** Fails the requests whose caller has timed out. Call periodically. */
  sweep(): void {
    const beforeMs = this.#clock.monotonicMs() - this.#timeoutMs;
    for (const { questions } of this.#open) {
      while (questions[0] !== undefined && questions[0].sinceMs < beforeMs) {
        drop(questions.shift(), "the request timed out");
      }
    }
  }

  close(): void {
    for (const { questions } of this.#open) {
      for (const question of questions.splice(0)) drop(question, "this node is stopping");
    }
  }
}

function drop(question: Question | undefined, reason: string): void {
  question?.answer.reject(new ReplicationError("NO_LEADER", reason));
}
