import {
  type ErrorCode,
  type ErrorDetails,
  type Outcome,
  ReplicationError,
} from "../../replication/errors.ts";
import { invalid } from "../invalid-field.ts";

/** The HTTP status and problem title of each error code. */
export const PROBLEMS: Readonly<Record<ErrorCode, { status: number; title: string }>> = {
  INVALID: { status: 400, title: "Invalid request" },
  UNAUTHENTICATED: { status: 401, title: "Authentication required" },
  FORBIDDEN: { status: 403, title: "Permission denied" },
  READ_ONLY: { status: 403, title: "This node is read-only" },
  NOT_FOUND: { status: 404, title: "Not found" },
  CONFLICT: { status: 409, title: "Conflict with the current state" },
  CONSTRAINT_VIOLATED: { status: 409, title: "Constraint violated" },
  KEY_REUSED: { status: 422, title: "The idempotency key was used for a different request" },
  COMPACTED: { status: 410, title: "The requested log entries were compacted" },
  VERSION_MISMATCH: { status: 412, title: "Precondition failed" },
  TOO_LARGE: { status: 413, title: "The request is too large" },
  KEY_BLOCKED: { status: 423, title: "An earlier write to this key has an unknown outcome" },
  OVERLOADED: { status: 429, title: "The node is overloaded" },
  NOT_LEADER: { status: 503, title: "This node is not the leader" },
  NO_LEADER: { status: 503, title: "There is no leader" },
  NO_QUORUM: { status: 503, title: "No quorum" },
  NO_STANDBY: { status: 503, title: "No standby is available" },
  LAGGING: { status: 503, title: "This node is too far behind" },
  SHUTTING_DOWN: { status: 503, title: "This node is shutting down" },
  CLOSED: { status: 503, title: "This node is closed" },
  STORAGE_FAILED: { status: 503, title: "Storage failure" },
  COMMIT_UNKNOWN: { status: 504, title: "The outcome of the write is unknown" },
};

/** An HTTP-level error whose status overrides the default status of its error code. */
export class HttpError extends ReplicationError {
  readonly status: 405 | 408 | 415 | 431;
  /** The value of the `Allow` header. */
  readonly allow: string | undefined;

  constructor(
    status: 405 | 408 | 415 | 431,
    code: ErrorCode,
    message: string,
    details: ErrorDetails = {},
    allow?: string,
  ) {
    super(code, message, details);
    this.status = status;
    this.allow = allow;
  }
}

/** The diagnostic command to suggest when an error has no hint of its own. */
const HINTS: Readonly<Partial<Record<ErrorCode, string>>> = {
  READ_ONLY: "nornicctl explain writes shows the cause",
  NO_LEADER: "nornicctl explain leader shows which members are unreachable",
  NO_QUORUM: "nornicctl explain leader shows which members are unreachable",
  NO_STANDBY: "nornicctl explain lag shows which standby is unavailable, and why",
  LAGGING: "nornicctl explain lag shows the cause",
  STORAGE_FAILED: "run nornicctl doctor on this node's host",
};

const HTTP_ERROR_TITLES: Readonly<Record<HttpError["status"], string>> = {
  405: "Method not allowed",
  408: "Request timeout",
  415: "Unsupported media type",
  431: "The headers are too large",
};

const OUTCOME_TITLES: Readonly<Partial<Record<Outcome, string>>> = {
  applied: "The statement failed after its commit",
  partial: "The statement failed after some of its batches were committed",
};

export interface Problem {
  /** `urn:nornicdb:error:CODE`. An identifier, not a URL to fetch. */
  readonly type: string;
  readonly title: string;
  readonly status: number;
  readonly detail: string;
  readonly code: ErrorCode;
  readonly outcome: Outcome;
  readonly field?: string;
  readonly hint?: string;
  /** Where in the statement the error is. `offset` counts UTF-16 code units from 0. */
  readonly position?: { readonly offset: number; readonly line: number; readonly column: number };
  /** The error is the cached result of an earlier request with the same idempotency key. */
  readonly replayed?: true;
  readonly retryAfterMs?: number;
  /**
   * The log position of a write that committed although the request failed, for example because
   * other replicas or regions did not confirm the write.
   */
  readonly committed?: { readonly index: number; readonly term: number };
  readonly leader?: { readonly id: string; readonly http?: string };
}

/** The cause of an error that a statement raised. */
type StatementError = { readonly failure?: { readonly place?: Problem["position"] } };

/**
 * Builds the RFC 9457 problem document for an error.
 * @param httpOf - returns the HTTP URL of a node, if the URL is known
 */
export function toProblem(
  error: ReplicationError,
  httpOf: (nodeId: string) => string | undefined,
): Problem {
  const { status, title } =
    error instanceof HttpError
      ? { status: error.status, title: HTTP_ERROR_TITLES[error.status] }
      : PROBLEMS[error.code];
  const { field, retryAfterMs, committed, leader, replayed } = error.details;
  const hint = error.details.hint ?? HINTS[error.code];
  const position = (error.cause as StatementError | undefined)?.failure?.place;
  const http = leader && httpOf(leader.id);
  return {
    type: `urn:nornicdb:error:${error.code}`,
    title: OUTCOME_TITLES[error.outcome] ?? title,
    status,
    detail: error.message,
    code: error.code,
    outcome: error.outcome,
    ...(field === undefined ? {} : { field }),
    ...(hint === undefined ? {} : { hint }),
    ...(position === undefined ? {} : { position }),
    ...(replayed === undefined ? {} : { replayed }),
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
    ...(committed === undefined ? {} : { committed }),
    ...(leader ? { leader: { id: leader.id, ...(http === undefined ? {} : { http }) } } : {}),
  };
}

/** The value of `Retry-After`, which every 503 response has. */
export function retryAfterSeconds(problem: Problem): number | undefined {
  if (problem.retryAfterMs !== undefined)
    return Math.max(1, Math.ceil(problem.retryAfterMs / 1000));
  return problem.status === 503 ? 1 : undefined;
}

/**
 * Wraps any error as a `ReplicationError`.
 * @param wrote - whether the request may have written
 */
export function toReplicationError(error: unknown, wrote: boolean): ReplicationError {
  if (error instanceof ReplicationError) return error;
  return fromFramework(error) ?? unexpected(error, wrote);
}

function fromFramework(error: unknown): ReplicationError | undefined {
  const { code, statusCode } = error as { code?: unknown; statusCode?: unknown };
  if (typeof code !== "string" || !code.startsWith("FST_ERR_")) return undefined;
  switch (code) {
    case "FST_ERR_CTP_INVALID_MEDIA_TYPE":
      return new HttpError(415, "INVALID", "Content-Type: must be application/json", {
        field: "content-type",
        hint: "send the header content-type: application/json",
      });
    case "FST_ERR_CTP_EMPTY_JSON_BODY":
      return invalid("body", "must not be empty");
    case "FST_ERR_BAD_URL":
      return invalid("path", "invalid percent-encoding", "percent-encode the path as UTF-8");
  }
  const client = typeof statusCode === "number" && statusCode >= 400 && statusCode < 500;
  return client ? new ReplicationError("INVALID", "the request is malformed") : undefined;
}

function unexpected(error: unknown, wrote: boolean): ReplicationError {
  const message = `internal error ${wrote ? "during the write" : "while handling the request"}`;
  const code = wrote ? "COMMIT_UNKNOWN" : "STORAGE_FAILED";
  return new ReplicationError(code, message, {}, { cause: error });
}
