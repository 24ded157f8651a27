/** Errors as Neo4j's clients expect them, on Bolt and on the Query API. */

import { isError } from "../../../base/built-ins.ts";
import { ValueError, type ValueErrorCode } from "../../../storage/values/index.ts";
import { type ErrorCode, ReplicationError } from "../../service/index.ts";
import { withNeo4jWording } from "./violation-wording.ts";

/**
 * Maps error codes to Neo4j status codes. The official drivers react as follows:
 * - `Neo.TransientError.…`: retry a managed transaction after about 1 s
 * - `…Cluster.NotALeader`: refresh the routing table, then retry
 * - `Neo.TransientError.General.DatabaseUnavailable`: drop this server, then retry
 * - anything else: raise the error to the application
 *
 * `COMMIT_UNKNOWN` must be in the last group, because a retry could apply the write twice.
 */
const REPLICATION_ERROR_CODES: Readonly<Record<ErrorCode, string>> = {
  INVALID: "Neo.ClientError.Statement.ArgumentError",
  UNAUTHENTICATED: "Neo.ClientError.Security.Unauthorized",
  FORBIDDEN: "Neo.ClientError.Security.Forbidden",
  READ_ONLY: "Neo.ClientError.General.ForbiddenOnReadOnlyDatabase",
  NOT_FOUND: "Neo.ClientError.Statement.EntityNotFound",
  CONFLICT: "Neo.ClientError.Schema.ConstraintValidationFailed",
  CONSTRAINT_VIOLATED: "Neo.ClientError.Schema.ConstraintValidationFailed",
  KEY_REUSED: "Neo.ClientError.Statement.ArgumentError",
  COMPACTED: "Neo.ClientError.Statement.ArgumentError",
  VERSION_MISMATCH: "Neo.TransientError.Transaction.Outdated",
  TOO_LARGE: "Neo.ClientError.Statement.ArgumentError",
  KEY_BLOCKED: "Neo.TransientError.Transaction.LockAcquisitionTimeout",
  OVERLOADED: "Neo.TransientError.Request.NoThreadsAvailable",
  NOT_LEADER: "Neo.ClientError.Cluster.NotALeader",
  NO_LEADER: "Neo.TransientError.Cluster.ReplicationFailure",
  NO_QUORUM: "Neo.TransientError.Cluster.ReplicationFailure",
  NO_STANDBY: "Neo.TransientError.Cluster.ReplicationFailure",
  LAGGING: "Neo.TransientError.Transaction.BookmarkTimeout",
  SHUTTING_DOWN: "Neo.TransientError.General.DatabaseUnavailable",
  CLOSED: "Neo.TransientError.General.DatabaseUnavailable",
  STORAGE_FAILED: "Neo.DatabaseError.General.UnknownError",
  COMMIT_UNKNOWN: "Neo.DatabaseError.Transaction.TransactionCommitFailed",
};

/** More specific status codes, by error code and field. */
const FIELD_ERROR_CODES: Readonly<Record<string, string>> = {
  "INVALID bookmarks": "Neo.ClientError.Transaction.InvalidBookmark",
  "INVALID after": "Neo.ClientError.Transaction.InvalidBookmark",
  "FORBIDDEN password": "Neo.ClientError.Security.CredentialsExpired",
  "CONFLICT requestId": "Neo.ClientError.Transaction.TransactionMarkedAsFailed",
  "NOT_FOUND user": "Neo.ClientError.Statement.ArgumentError",
  "CONFLICT user": "Neo.ClientError.Statement.ArgumentError",
};

const VALUE_ERROR_CODES: Readonly<Record<ValueErrorCode, string>> = {
  TYPE: "Neo.ClientError.Statement.TypeError",
  ARGUMENT: "Neo.ClientError.Statement.ArgumentError",
  ARITHMETIC: "Neo.ClientError.Statement.ArithmeticError",
  DATA: "Neo.ClientError.Request.Invalid",
};

export interface Failure {
  readonly code: string;
  readonly message: string;
}

/** Returns undefined if the error is unexpected. */
export function toFailure(error: unknown): Failure | undefined {
  if (!isError(error)) return undefined;
  if (error instanceof ReplicationError) {
    const { hint, field } = error.details;
    const message =
      error.code === "CONSTRAINT_VIOLATED" ? withNeo4jWording(error.message) : error.message;
    return {
      code: FIELD_ERROR_CODES[`${error.code} ${field}`] ?? REPLICATION_ERROR_CODES[error.code],
      message: hint === undefined ? message : `${message}; ${hint}`,
    };
  }
  if (error instanceof ValueError)
    return { code: VALUE_ERROR_CODES[error.code], message: error.message };
  const { code } = error as { readonly code?: unknown };
  return typeof code === "string" && code.startsWith("Neo.")
    ? { code, message: error.message }
    : undefined;
}
