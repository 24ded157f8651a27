import { messageOf } from "../../../base/message-of.ts";
import { type ErrorCode, ReplicationError } from "../../../replication/index.ts";
import { QueryError, RetryableError } from "./error.ts";
import { NOT_RETRYABLE } from "./refusals.ts";

/** Codes that no driver or proxy answers with a retry. */
const FINAL_CODES: ReadonlySet<ErrorCode> = new Set([
  "INVALID",
  "UNAUTHENTICATED",
  "FORBIDDEN",
  "NOT_FOUND",
  "CONFLICT",
  "CONSTRAINT_VIOLATED",
  "TOO_LARGE",
]);

/**
 * Rewrites an error that follows a commit, so that it reports the commit and invites no retry.
 * @param committed - names the committed writes, as the subject of a sentence
 */
export function afterCommit(
  error: unknown,
  outcome: "applied" | "partial",
  committed: string,
): unknown {
  if (isAfterCommit(error)) return error;
  const reason = error instanceof RetryableError ? error.reason : messageOf(error);
  const message = `${reason}. ${committed} is committed`;
  if (error instanceof QueryError) {
    return new QueryError(
      error.isTransient ? NOT_RETRYABLE : error.code,
      message,
      error.failure,
      outcome,
    );
  }
  const code = error instanceof ReplicationError ? error.code : undefined;
  const hint =
    outcome === "applied"
      ? "do not run the statement again: read what it wrote with another query"
      : "do not run the statement again unless its batches are idempotent: check what it wrote first";
  return new ReplicationError(
    code !== undefined && FINAL_CODES.has(code) ? code : "COMMIT_UNKNOWN",
    code === "COMMIT_UNKNOWN" ? `${message}; the last commit may have taken effect too` : message,
    { outcome, hint },
    { cause: error },
  );
}

function isAfterCommit(error: unknown): boolean {
  if (!(error instanceof QueryError || error instanceof ReplicationError)) return false;
  return error.outcome === "applied" || error.outcome === "partial";
}
