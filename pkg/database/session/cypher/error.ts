import type { Outcome } from "../../../replication/index.ts";
import type { FailedQuery } from "./protocol.ts";

/** A transaction conflicted too often, or timed out; running it again may succeed. */
export type TransientCode =
  | "Neo.TransientError.Transaction.Outdated"
  | "Neo.TransientError.Transaction.DeadlockDetected"
  | "Neo.TransientError.Transaction.LockAcquisitionTimeout";

/**
 * A query failed. Nothing was written, unless `hasWritten`. `code` is Neo4j's status code. Failures
 * of the log or the cluster are a `ReplicationError` instead.
 */
export class QueryError extends Error {
  override readonly name = "QueryError";
  readonly code: string;
  readonly failure: FailedQuery | undefined;
  /** Something was committed before it failed, which the message names and which stays. */
  readonly hasWritten: boolean;

  /** `applied`: all of its writes are committed; `partial`: some batches of `IN TRANSACTIONS` are. */
  readonly outcome: Exclude<Outcome, "unknown">;

  /** @param committed - true means `applied` */
  constructor(
    code: string,
    message: string,
    failure?: FailedQuery,
    committed: boolean | "applied" | "partial" = false,
  ) {
    super(message);
    this.code = code;
    this.failure = failure;
    this.hasWritten = committed !== false;
    this.outcome = committed === true ? "applied" : committed || "not_applied";
  }

  static of(failure: FailedQuery): QueryError {
    return new QueryError(failure.code, failure.message, failure);
  }

  /** The same transaction may succeed when it is run again. */
  get isTransient(): boolean {
    return this.code.startsWith("Neo.TransientError.");
  }
}

/** Keeps the advice to retry apart from the reason, because an earlier commit makes it wrong. */
export class RetryableError extends QueryError {
  readonly #reason: string;

  constructor(code: TransientCode, reason: string) {
    super(code, `${reason}; run it again`);
    this.#reason = reason;
  }

  get reason(): string {
    return this.#reason;
  }
}

export function transient(code: TransientCode, message: string): QueryError {
  return new QueryError(code, message);
}
