import { isError } from "../../../base/built-ins.ts";
import { type ErrorCode, ReplicationError } from "../../service/index.ts";
import { SqlError, type SqlErrorDetails } from "../../session/sql/index.ts";

/** Errors of classes 40, 53 and 57 are safe to retry. */
const REPLICATION_ERROR_CODES: Readonly<Record<ErrorCode, string>> = {
  INVALID: "22023",
  UNAUTHENTICATED: "28P01",
  FORBIDDEN: "42501",
  READ_ONLY: "25006",
  NOT_FOUND: "02000",
  CONFLICT: "23000",
  CONSTRAINT_VIOLATED: "23000",
  KEY_REUSED: "22023",
  COMPACTED: "22023",
  VERSION_MISMATCH: "40001",
  TOO_LARGE: "54000",
  KEY_BLOCKED: "55P03",
  OVERLOADED: "53000",
  NOT_LEADER: "57P03",
  NO_LEADER: "57P03",
  NO_QUORUM: "57P03",
  NO_STANDBY: "57P03",
  LAGGING: "57P03",
  SHUTTING_DOWN: "57P01",
  CLOSED: "57P01",
  STORAGE_FAILED: "XX001",
  COMMIT_UNKNOWN: "08007",
};

export interface Failure extends SqlErrorDetails {
  readonly code: string;
  readonly message: string;
}

export const protocolViolation = (message: string) => new SqlError("08P01", message);

const SQLSTATE = /^[0-9A-Z]{5}$/;

/** Returns the SQLSTATE and message for an error, or undefined if the error is unexpected. */
export function toFailure(error: unknown): Failure | undefined {
  if (!isError(error)) return undefined;
  if (error instanceof ReplicationError) {
    const { hint } = error.details;
    return { code: REPLICATION_ERROR_CODES[error.code], message: error.message, hint };
  }
  const { code, details } = error as { readonly code?: unknown; readonly details?: object };
  if (typeof code !== "string" || !SQLSTATE.test(code)) return undefined;
  return { ...details, code, message: error.message };
}
