import type { ReplicationError } from "../replication/index.js";
import { QueryError, transient } from "./error.js";
import { QUERY_LIMITS } from "./limits.js";

export const TERMINATED = "Neo.ClientError.Transaction.TransactionTerminated";
/** Running it again would do its first parts twice. */
export const PARTLY = "Neo.ClientError.Transaction.TransactionMarkedAsFailed";

export function outdated(refusal: ReplicationError | undefined): QueryError {
  const why = refusal === undefined ? "" : `: ${refusal.message}`;
  const message = `Others have changed what this transaction has read${why}; run it again`;
  return transient("Neo.TransientError.Transaction.Outdated", message);
}

export function terminated(): QueryError {
  return new QueryError(TERMINATED, "The transaction was ended before its commit");
}

export function tookTooLong(ms: number): QueryError {
  const code = "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration";
  const message = `The transaction took longer than its limit of ${ms / 1_000} s and was rolled back`;
  return new QueryError(code, message);
}

export function wasIdle(): QueryError {
  const message = `The transaction was rolled back, since no request came for ${QUERY_LIMITS.idleMs / 1_000} s`;
  return new QueryError(NOT_FOUND, message);
}

export function hasEnded(): QueryError {
  return new QueryError(NOT_FOUND, "The transaction has ended: begin another one");
}

const NOT_FOUND = "Neo.ClientError.Transaction.TransactionNotFound";

export function deadlock(): QueryError {
  const message = "Deadlock: two transactions wait for each other; run it again";
  return transient("Neo.TransientError.Transaction.DeadlockDetected", message);
}

export function lockTimeout(): QueryError {
  const message = `Another transaction has held what this one writes for ${QUERY_LIMITS.lockWaitMs / 1_000} s; run it again`;
  return transient("Neo.TransientError.Transaction.LockAcquisitionTimeout", message);
}

/** For a transaction that is asked for again, and took effect the first time. */
export function tookEffect(): QueryError {
  const message =
    "The transaction took effect before its answer was lost; run it again to hear what it found";
  return new QueryError("Neo.TransientError.Transaction.Outdated", message, undefined, "applied");
}

export function isUntold(): QueryError {
  const message =
    "The transaction took effect before its answer was lost, and what it returned is not kept: read it";
  return new QueryError(PARTLY, message, undefined, "applied");
}

export function cannotBeNamed(): QueryError {
  const message =
    "A statement that commits in parts cannot take effect once under a request id: leave the id out, and make the parts repeatable, with MERGE for example";
  return new QueryError("Neo.ClientError.Statement.ArgumentError", message);
}
