import type { NodeId } from "../base/index.ts";

/**
 * The error codes of all front ends. The error reference in the manual documents each one, and a
 * test checks that it is complete.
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

/** The node cannot reach a leader, is behind it, or is restarting. */
const UNAVAILABLE = ["NOT_LEADER", "NO_LEADER", "NO_QUORUM", "LAGGING", "SHUTTING_DOWN"] as const;
const OF_NODE: readonly ErrorCode[] = [...UNAVAILABLE, "CLOSED", "STORAGE_FAILED"];
const TRANSIENT: readonly ErrorCode[] = [...UNAVAILABLE, "NO_STANDBY", "OVERLOADED", "KEY_BLOCKED"];

/**
 * Whether another node may serve a request that failed with this code. `NO_STANDBY` is excluded,
 * because both nodes of a pair send their writes to the same primary.
 */
export function mayOtherNodeServe(code: string): boolean {
  return OF_NODE.includes(code as ErrorCode);
}

/** Whether a request that failed with this code may succeed later at the same address. */
export function isTransientCode(code: string): boolean {
  return TRANSIENT.includes(code as ErrorCode);
}

/**
 * Whether the failed write took effect. `applied`: its result cannot be returned, or a statement
 * failed after its commit. `partial`: a statement failed after some of its batches were committed.
 */
export type Outcome = "not_applied" | "unknown" | "applied" | "partial";

/** An error of the application's own code, as it reaches the caller on any node. */
export interface ApplicationError {
  readonly name: string;
  readonly message: string;
  readonly code?: string | number;
  /** The JSON data that was passed to `reject`. */
  readonly data?: unknown;
}

/** The application's error in a command's result. At most one field is set. */
export interface ApplicationErrors {
  readonly rejection?: ApplicationError;
  readonly exception?: ApplicationError;
}

/** Copies these fields from a result, which may come from a peer or from an application. */
export function applicationErrorsOf(result: unknown): ApplicationErrors | undefined {
  const { rejection, exception } = Object(result);
  if (typeof rejection?.name === "string") return { rejection };
  return typeof exception?.name === "string" ? { exception } : undefined;
}

export interface ErrorDetails {
  /** The error's fields of these names, as plain data. */
  readonly rejection?: ApplicationError | undefined;
  readonly exception?: ApplicationError | undefined;
  readonly leader?: { readonly id: NodeId; readonly address: string } | undefined;
  readonly retryAfterMs?: number | undefined;
  /**
   * Set if the error occurred after all (`applied`) or some (`partial`) of the statement's writes
   * were committed.
   */
  readonly outcome?: "applied" | "partial" | undefined;
  /**
   * Distinguishes some causes of one code. `unconfirmed`: a retry under the same request id settles
   * the outcome. `auth_scheme`: the `Authorization` header is malformed. `certificate`: peers would
   * reject a reloaded certificate.
   */
  readonly reason?: "unconfirmed" | "auth_scheme" | "certificate" | undefined;
  /** The suggested next command or setting. */
  readonly hint?: string | undefined;
  /**
   * `COMMIT_UNKNOWN` only: the write was applied at this position, but its replication is
   * unconfirmed or its result cannot be returned.
   */
  readonly committed?: { readonly index: number; readonly term: number } | undefined;
  /**
   * The log index at which the state machine rejected the write. To see the conflicting state, read
   * at or after this index.
   */
  readonly index?: number | undefined;
  /** `STORAGE_FAILED` only: a batch failed at an unknown entry from `index` to this one. */
  readonly lastIndex?: number | undefined;
  /** `STORAGE_FAILED` only: the stack trace of an exception in the application's state machine. */
  readonly stack?: string | undefined;
  /** The invalid request field. */
  readonly field?: string | undefined;
  /**
   * Set if this error is the cached result of an earlier request with the same id. The retry was
   * not evaluated.
   */
  readonly replayed?: true | undefined;
  /** @internal Why the leader's write gate refused the write. The transaction layer handles it. */
  readonly verdict?: string | undefined;
}

/** Replaces the stored text in every error, because its advice is wrong for a retry. */
const KEY_REUSED_MESSAGE =
  "this request id (Idempotency-Key) was used for another request, which was applied. If this is a retry, do not send it under a new id: that would apply it twice. A retry must be identical, including times, random values and the order of fields";

/** The text in a state machine's result, which is a format. */
export const STORED_KEY_REUSED_MESSAGE =
  "this request id (Idempotency-Key) was used for another request, which was applied; send this one under an id of its own";

/**
 * A replication failure with a stable error code. Match on `code`, never on the message.
 * @example
 * ```ts
 * import { openGraph, ReplicationError } from "nornic-replication";
 *
 * const graph = await openGraph({ env: process.env });
 * const write = () => graph.put("ada", { labels: ["Person"] }, { requestId: "signup-17" });
 * try {
 *   await write();
 * } catch (error) {
 *   if (!(error instanceof ReplicationError) || error.outcome !== "unknown") throw error;
 *   await write(); // applied once, because the request id is the same
 * }
 * await graph.close();
 * ```
 */
export class ReplicationError extends Error {
  readonly code: ErrorCode;
  readonly details: ErrorDetails;
  override readonly name = "ReplicationError";
  /**
   * Set if the application refused the command: the arguments of `reject`, or an instance of one of
   * the definition's `errors`, which `instanceof` narrows.
   */
  declare readonly rejection?: ApplicationError;
  /** Set if the command threw an exception that the definition does not declare. */
  declare readonly exception?: ApplicationError;
  constructor(
    code: ErrorCode,
    message: string,
    details: ErrorDetails = {},
    options?: ErrorOptions,
  ) {
    super(message === STORED_KEY_REUSED_MESSAGE ? KEY_REUSED_MESSAGE : message, options);
    this.code = code;
    this.details = details;
    Object.assign(this, applicationErrorsOf(details));
  }

  /**
   * Whether the failed write took effect. Use the outcome, not `code`, to decide whether a retry is
   * safe.
   */
  get outcome(): Outcome {
    if (this.details.outcome !== undefined) return this.details.outcome;
    return this.code === "COMMIT_UNKNOWN" ? "unknown" : "not_applied";
  }
}

/** A `ReplicationError` as plain data, for sending between threads or nodes. */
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
