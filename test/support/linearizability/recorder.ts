import { invariant } from "../../../pkg/base/index.ts";
import type { Clock } from "../../../pkg/runtime/index.ts";
import type {
  CompareAndSet,
  Delete,
  Expectation,
  Operation,
  Read,
  Value,
  Write,
} from "./operation.ts";

/** A source of non-decreasing integer timestamps. */
export type TimestampSource = () => number;

/** A logical clock, which is exact for clients within one process. */
export function logicalTimestamps(): TimestampSource {
  let count = 0;
  return () => {
    count += 1;
    return count;
  };
}

/**
 * Microseconds of the monotonic clock, for clients in several processes on one machine. Equal
 * timestamps count as concurrent, which can hide a violation but never causes a false positive.
 */
export function monotonicTimestamps(clock: Clock): TimestampSource {
  return () => Math.floor(clock.monotonicMs() * 1000);
}

const IN_FLIGHT = "still in flight";

/** An operation in flight. End it exactly once, with the outcome that the client observed. */
export interface Pending<Call extends Operation> {
  end(outcome: Call["outcome"]): void;
}

/**
 * Records a history of client operations. Start an operation just before sending its request, and
 * end it just after reading the response. Retries under one request id are a single operation.
 *
 * The version of a write is the log index of its receipt; omit it if the result is `unchanged`.
 * After an `unknown` outcome a client may wait or continue under another name: the checker allows
 * the old request to take effect at any later time.
 */
export class HistoryRecorder {
  readonly #now: TimestampSource;
  readonly #ended: Operation[] = [];
  readonly #open = new Map<symbol, () => Operation>();

  constructor(order: TimestampSource = logicalTimestamps()) {
    this.#now = order;
  }

  /** The number of operations in flight. */
  get open(): number {
    return this.#open.size;
  }

  read(client: string, key: string): Pending<Read> {
    return this.#start<Read>({ kind: "failed", reason: IN_FLIGHT }, (rest) => ({
      call: "read",
      key,
      client,
      ...rest,
    }));
  }

  write(client: string, key: string, value: Value): Pending<Write> {
    return this.#start<Write>({ kind: "unknown", reason: IN_FLIGHT }, (rest) => ({
      call: "write",
      key,
      client,
      value,
      ...rest,
    }));
  }

  /** @param value - `null` deletes */
  cas(
    client: string,
    key: string,
    expect: Expectation,
    value: Value | null,
  ): Pending<CompareAndSet> {
    return this.#start<CompareAndSet>({ kind: "unknown", reason: IN_FLIGHT }, (rest) => ({
      call: "cas",
      key,
      client,
      expect,
      value,
      ...rest,
    }));
  }

  delete(client: string, key: string): Pending<Delete> {
    return this.#start<Delete>({ kind: "unknown", reason: IN_FLIGHT }, (rest) => ({
      call: "delete",
      key,
      client,
      ...rest,
    }));
  }

  /**
   * The history so far. Reads in flight are reported as failed, and writes in flight as unknown.
   */
  history(): Operation[] {
    return [...this.#ended, ...[...this.#open.values()].map((close) => close())];
  }

  #start<Call extends Operation>(
    pendingOutcome: Call["outcome"],
    operation: (rest: Pick<Call, "invokedAt" | "returnedAt" | "outcome">) => Call,
  ): Pending<Call> {
    const invokedAt = this.#now();
    const id = Symbol("operation");
    const close = (outcome: Call["outcome"]) =>
      operation({ invokedAt, returnedAt: this.#now(), outcome });
    this.#open.set(id, () => close(pendingOutcome));
    return {
      end: (outcome) => {
        invariant(this.#open.delete(id), "an operation ends once");
        this.#ended.push(close(outcome));
      },
    };
  }
}
