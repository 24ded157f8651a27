import type { NodeId } from "../base/index.js";

/**
 * Every code this system answers with, on all front ends. What each means, and what to do about
 * it, is in `docs/reference/errors.md`; a test keeps the two equal.
 */
export const ERROR_CODES = [
  "INVALID",
  "UNAUTHENTICATED",
  "FORBIDDEN",
  "READ_ONLY",
  "NOT_FOUND",
  "CONFLICT",
  "KEY_REUSED",
  "CONSTRAINT_VIOLATED",
  "COMPACTED",
  "VERSION_MISMATCH",
  "TOO_LARGE",
  "KEY_BLOCKED",
  "OVERLOADED",
  "NOT_LEADER",
  "NO_LEADER",
  "NO_QUORUM",
  "NO_STANDBY",
  "LAGGING",
  "SHUTTING_DOWN",
  "CLOSED",
  "STORAGE_FAILED",
  "COMMIT_UNKNOWN",
] as const;

export type ErrorCode = (typeof ERROR_CODES)[number];

/**
 * What is known about the write. `applied` and `partial` occur only for queries: the statement failed
 * after its commit, or after some of its batches were committed.
 */
export type Outcome = "not_applied" | "unknown" | "applied" | "partial";

export interface ErrorDetails {
  readonly leader?: { readonly id: NodeId; readonly address: string } | undefined;
  readonly retryAfterMs?: number | undefined;
  /** Set when the error follows a commit. */
  readonly outcome?: "applied" | "partial" | undefined;
  /** What to type or change next. */
  readonly hint?: string | undefined;
  /** `COMMIT_UNKNOWN` alone: it has taken effect there; what is unknown is whether others have it. */
  readonly committed?: { readonly index: number; readonly term: number } | undefined;
  /**
   * Of a refusal by the state: the log entry at which it was refused. Who reads what it was refused
   * for must read at or after it.
   */
  readonly index?: number | undefined;
  /** `STORAGE_FAILED` alone: the stack of an exception in the application's state machine. */
  readonly stack?: string | undefined;
  /** The field of the request that is wrong. */
  readonly field?: string | undefined;
  /** The refusal of an earlier request under the same id, remembered; this one was not looked at. */
  readonly replayed?: true | undefined;
}

/** Match on `code`, never on the text. */
export class ReplicationError extends Error {
  override readonly name = "ReplicationError";
  constructor(
    readonly code: ErrorCode,
    message: string,
    readonly details: ErrorDetails = {},
    options?: ErrorOptions,
  ) {
    super(message, options);
  }

  /** Decide on a retry by this, not by the code. */
  get outcome(): Outcome {
    if (this.details.outcome !== undefined) return this.details.outcome;
    return this.code === "COMMIT_UNKNOWN" ? "unknown" : "not_applied";
  }
}

/** The same error as plain data, to cross a thread or the wire. */
export interface ErrorData {
  readonly code: ErrorCode;
  readonly message: string;
  readonly details: ErrorDetails;
}

export function toErrorData(error: ReplicationError): ErrorData {
  return { code: error.code, message: error.message, details: error.details };
}

export function fromErrorData(data: ErrorData): ReplicationError {
  const { stack } = data.details;
  const options = stack === undefined ? undefined : { cause: withStack(stack) };
  return new ReplicationError(data.code, data.message, data.details, options);
}

function withStack(stack: string): Error {
  return Object.assign(new Error(stack.split("\n", 1)[0]), { stack });
}
