import { type ErrorCode, ReplicationError } from "../../service/index.js";
import { type Value, ValueError, type ValueErrorCode, type ValueMap } from "../../values/index.js";
import { type BoltVersion, isAtLeast } from "./versions.js";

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

const VALUE_ERROR_CODES: Readonly<Record<ValueErrorCode, string>> = {
  TYPE: "Neo.ClientError.Statement.TypeError",
  ARGUMENT: "Neo.ClientError.Statement.ArgumentError",
  ARITHMETIC: "Neo.ClientError.Statement.ArithmeticError",
  DATA: "Neo.ClientError.Request.Invalid",
};

/** GQL status and description by status code prefix. Longer prefixes come first. */
const GQL_STATUS: readonly (readonly [code: string, status: string, description: string])[] = [
  [
    "Neo.ClientError.Statement.SyntaxError",
    "42001",
    "syntax error or access rule violation - invalid syntax",
  ],
  [
    "Neo.ClientError.Statement.ParameterMissing",
    "42N51",
    "syntax error or access rule violation - invalid parameter",
  ],
  ["Neo.ClientError.Statement.TypeError", "22G03", "data exception - invalid value type"],
  ["Neo.ClientError.Statement", "22000", "data exception"],
  ["Neo.ClientError.Schema", "22000", "data exception"],
  [
    "Neo.ClientError.Security",
    "42NFF",
    "syntax error or access rule violation - permission/access denied",
  ],
  [
    "Neo.ClientError.Database.DatabaseNotFound",
    "22N51",
    "data exception - database does not exist",
  ],
  ["Neo.ClientError.Cluster.NotALeader", "08N07", "connection exception - not the leader"],
  [
    "Neo.ClientError.General.ForbiddenOnReadOnlyDatabase",
    "08N08",
    "connection exception - database is read only",
  ],
  ["Neo.ClientError.Request", "08N06", "connection exception - general network protocol error"],
  ["Neo.ClientError.Transaction", "25000", "invalid transaction state"],
  [
    "Neo.TransientError.General.DatabaseUnavailable",
    "08N09",
    "connection exception - database unavailable",
  ],
  ["Neo.TransientError", "40000", "transaction rollback"],
  [
    "Neo.DatabaseError.Transaction.TransactionCommitFailed",
    "08007",
    "connection exception - transaction resolution unknown",
  ],
  ["Neo", "50N42", "general processing exception - unexpected error"],
];

/** A protocol-level error with a Neo4j status code. */
export class BoltError extends Error {
  override readonly name = "BoltError";
  constructor(
    readonly code: string,
    message: string,
  ) {
    super(message);
  }
}

export const invalidRequest = (message: string) =>
  new BoltError("Neo.ClientError.Request.Invalid", message);

export interface Failure {
  readonly code: string;
  readonly message: string;
}

/**
 * Returns the Neo4j status code and message for an error, or undefined if the error is unexpected.
 */
export function toFailure(error: unknown): Failure | undefined {
  if (!(error instanceof Error)) return undefined;
  if (error instanceof ReplicationError) {
    const { hint, field } = error.details;
    const isBookmark = error.code === "INVALID" && (field === "bookmarks" || field === "after");
    return {
      code: isBookmark
        ? "Neo.ClientError.Transaction.InvalidBookmark"
        : REPLICATION_ERROR_CODES[error.code],
      message: hint === undefined ? error.message : `${error.message}; ${hint}`,
    };
  }
  if (error instanceof ValueError)
    return { code: VALUE_ERROR_CODES[error.code], message: error.message };
  const { code } = error as { readonly code?: unknown };
  return typeof code === "string" && code.startsWith("Neo.")
    ? { code, message: error.message }
    : undefined;
}

/** Builds the metadata of a FAILURE message. */
export function failureFields({ code, message }: Failure, version: BoltVersion): ValueMap {
  if (!isAtLeast(version, 5, 7))
    return new Map([
      ["code", code],
      ["message", message],
    ]);
  const [, status, description] = GQL_STATUS.find(([start]) => code.startsWith(start)) as [
    string,
    string,
    string,
  ];
  return new Map<string, Value>([
    ["neo4j_code", code],
    ["message", message],
    ["gql_status", status],
    ["description", `error: ${description}`],
    ["diagnostic_record", diagnosticRecord(classificationOf(code))],
  ]);
}

function classificationOf(code: string): string {
  if (code.startsWith("Neo.ClientError")) return "CLIENT_ERROR";
  return code.startsWith("Neo.TransientError") ? "TRANSIENT_ERROR" : "DATABASE_ERROR";
}

export function diagnosticRecord(classification?: string): ValueMap {
  const record = new Map<string, Value>([
    ["OPERATION", ""],
    ["OPERATION_CODE", "0"],
    ["CURRENT_SCHEMA", "/"],
  ]);
  if (classification !== undefined) record.set("_classification", classification);
  return record;
}
