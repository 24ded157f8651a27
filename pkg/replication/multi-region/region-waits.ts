import type { LogIndex, RegionId, RequestId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Applied, Write, WriteResult } from "../mode/tickets.ts";

export interface RegionWaitsDeps {
  readonly clock: Clock;
  readonly self: RegionId;
  /**
   * If true, every write waits for another region's acknowledgement; otherwise only writes with
   * `region` durability do.
   */
  readonly all: boolean;
  /** How long a write waits for another region's acknowledgement, in milliseconds. */
  readonly timeoutMs: number;
  /**
   * Starts waiting for another region to acknowledge the local change with sequence number `seq`.
   * Unless the wait is cancelled, its outcome is reported by a call to `RegionWaits.released`.
   */
  wait(request: RequestId, seq: number): void;
  cancel(request: RequestId): void;
}

interface Done extends Pick<Applied, "result" | "term"> {
  readonly onResult: Write["onResult"];
}

interface Group {
  readonly answers: readonly Done[];
  readonly untilMs: number;
}

/**
 * MR-47: delays write responses until another region acknowledges the writes. Regions acknowledge
 * changes by sequence number, but the result of a write does not include its sequence number. So
 * the state machine is polled after the write is applied, and the write waits for the latest local
 * sequence number that the poll returns.
 */
export class RegionWaits {
  readonly #deps: RegionWaitsDeps;
  /**
   * Applied writes that await the next poll of the state machine to learn which sequence number to
   * wait for.
   */
  #fresh: Done[] = [];
  readonly #groups = new Map<RequestId, Group>();
  #last = 0;

  constructor(deps: RegionWaitsDeps) {
    this.#deps = deps;
  }

  /** Whether any applied write awaits the next poll of the state machine. */
  get areFresh(): boolean {
    return this.#fresh.length > 0;
  }

  /**
   * Returns the write with its response delayed until another region acknowledges it, or unchanged
   * if it needs no such acknowledgement.
   */
  hold(write: Write): Write {
    const { kind, call, payload, durability, routing, claim, deadlineMs, isRetry, onResult } =
      write;
    if (kind !== undefined || !(this.#deps.all || durability === "region")) return write;
    const wait = (answer: WriteResult) => {
      if ("refused" in answer || !answer.result.ok) onResult(answer);
      else this.#fresh.push({ result: answer.result, term: answer.term, onResult });
    };
    return { call, payload, durability, routing, claim, deadlineMs, isRetry, onResult: wait };
  }

  /**
   * Starts the wait for a remote acknowledgement for the writes applied up to `index`.
   * @param seq - the region's latest sequence number, read at or after `index`
   */
  appliedUpTo(index: LogIndex, seq: number): void {
    if (this.#fresh.length === 0) return;
    const answers = this.#fresh.filter(({ result }) => result.index <= index);
    if (answers.length === 0) return;
    this.#fresh = this.#fresh.filter(({ result }) => result.index > index);
    this.#last += 1;
    const request = `wait-${this.#last}` as RequestId;
    const untilMs = this.#deps.clock.monotonicMs() + this.#deps.timeoutMs;
    this.#groups.set(request, { answers, untilMs });
    this.#deps.wait(request, seq);
  }

  released(request: RequestId, reached: boolean): void {
    const group = this.#groups.get(request);
    if (group === undefined) return;
    this.#groups.delete(request);
    if (reached) {
      for (const { result, term, onResult } of group.answers) {
        onResult({ result, term, durability: "region" });
      }
    } else this.#giveUp(group.answers, "the leader of the region changed, or too many wait");
  }

  /** Fails the waits that have timed out. Called periodically. */
  tick(): void {
    if (this.#groups.size === 0) return;
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [request, { answers, untilMs }] of this.#groups) {
      if (untilMs > nowMs) return;
      this.#groups.delete(request);
      this.#deps.cancel(request);
      this.#giveUp(
        answers,
        `no other region confirmed it within ${this.#deps.timeoutMs / 1_000} s`,
      );
    }
  }

  /** Fails all waits, on loss of leadership or on shutdown. */
  end(reason: string): void {
    for (const [request, { answers }] of [...this.#groups]) {
      this.#groups.delete(request);
      this.#deps.cancel(request);
      this.#giveUp(answers, reason);
    }
    this.#giveUp(this.#fresh.splice(0), reason);
  }

  #giveUp(answers: readonly Done[], reason: string): void {
    for (const { result, term, onResult } of answers) {
      const { index } = result;
      onResult({
        refused: new ReplicationError(
          "COMMIT_UNKNOWN",
          `the write is committed in region "${this.#deps.self}" and stays there, as entry ${index}; whether another region has it is not known: ${reason}`,
          {
            committed: { index, term },
            hint: "it is sent to the other regions once they are reachable; do not repeat the write",
          },
        ),
      });
    }
  }
}
