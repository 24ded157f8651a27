import { ReplicationError } from "../../../replication/index.ts";
import { TransactionError } from "../../txn/index.ts";
import { QUERY_LIMITS } from "../limits.ts";
import { QueryError, RetryableError, transient } from "./error.ts";

export const TERMINATED = "Neo.ClientError.Transaction.TransactionTerminated";
/** Drivers do not retry this code. A retry would repeat the writes that were committed. */
export const NOT_RETRYABLE = "Neo.ClientError.Transaction.TransactionMarkedAsFailed";

export function outdated(refusal: Error | undefined): QueryError {
  const why = refusal === undefined ? "" : `: ${refusal.message}`;
  const reason = `A concurrent transaction changed what this one has read${why}`;
  return new RetryableError("Neo.TransientError.Transaction.Outdated", reason);
}

/** Maps a failure of concurrency control to Neo4j's status code. Other errors are unchanged. */
export function toQueryError(error: unknown): unknown {
  if (!(error instanceof TransactionError)) return error;
  if (error.kind === "canceled") return terminated();
  if (error.kind === "deadlock") return deadlock();
  if (error.kind === "lock_timeout") return lockTimeout();
  if (error.kind !== "lock_lost") return outdated(error.cause);
  const reason = `The transaction was rolled back: ${error.message}`;
  return new RetryableError("Neo.TransientError.Transaction.Outdated", reason);
}

/** The constraint violation that was taken for a write conflict, if there is one. */
export function violationBehind(conflict: Error | undefined): ReplicationError | undefined {
  const cause = conflict?.cause;
  return cause instanceof ReplicationError && cause.code === "CONSTRAINT_VIOLATED"
    ? cause
    : undefined;
}

export function notSerializable(): QueryError {
  const message =
    "Active-active regions commit independently, so no transaction is serializable there; nothing was run. Omit the option serializable, or use a primary region";
  return new QueryError("Neo.ClientError.Statement.ArgumentError", message);
}

export function terminated(): QueryError {
  return new QueryError(TERMINATED, "The transaction was terminated before its commit");
}

export function terminatedByUser(): QueryError {
  const message = "The transaction was terminated by a user or an administrator, and rolled back";
  return new QueryError(TERMINATED, message);
}

export function notTerminated(reason: string): QueryError {
  const message = `A transaction may not have been terminated: ${reason}; run the command again`;
  return transient("Neo.TransientError.Transaction.Outdated", message);
}

export function transactionTimedOut(ms: number): QueryError {
  const code = "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration";
  const message = `The transaction took longer than its limit of ${ms / 1_000} s and was rolled back`;
  return new QueryError(code, message);
}

export function statementTimedOut(): QueryError {
  const message =
    "The statement exceeded the server's statement timeout, and its transaction was rolled back";
  return new QueryError("Neo.ClientError.Transaction.TransactionTimedOut", message);
}

export function idleTimedOut(ms: number, hasOpenResult: boolean): QueryError {
  const message = `The transaction was rolled back, since no request came for ${ms / 1_000} s`;
  const hint =
    ". A result was still open: lower the driver's fetchSize, so that it fetches more often";
  return new QueryError(NOT_FOUND, hasOpenResult ? message + hint : message);
}

export function hasEnded(): QueryError {
  return new QueryError(NOT_FOUND, "The transaction has ended: begin another one");
}

const NOT_FOUND = "Neo.ClientError.Transaction.TransactionNotFound";

function deadlock(): QueryError {
  const reason = "Deadlock: two transactions wait for each other";
  return new RetryableError("Neo.TransientError.Transaction.DeadlockDetected", reason);
}

function lockTimeout(): QueryError {
  const reason = `The transaction was rolled back after waiting ${QUERY_LIMITS.lockWaitMs / 1_000} s for a lock`;
  return new RetryableError("Neo.TransientError.Transaction.LockAcquisitionTimeout", reason);
}

/** For the retry of a transaction whose earlier attempt committed. */
export function alreadyCommitted(): QueryError {
  const message =
    "An earlier attempt committed this transaction; retry with the same request id to get its result";
  return new QueryError("Neo.TransientError.Transaction.Outdated", message, undefined, "applied");
}

export function resultNotCached(): QueryError {
  const message =
    "An earlier attempt committed this transaction, and its result is not kept: query the data that it wrote";
  return new QueryError(NOT_RETRYABLE, message, undefined, "applied");
}

/** The code is one that neither drivers nor proxies retry. */
export function batchesUnfinished(): ReplicationError {
  const message =
    "an earlier attempt with this request id began to commit batches, and was interrupted or is still running; this attempt wrote nothing";
  return new ReplicationError("CONFLICT", message, {
    field: "requestId",
    outcome: "partial",
    hint: "look for it with SHOW TRANSACTIONS, check what it wrote, and run the rest under a new id",
  });
}
