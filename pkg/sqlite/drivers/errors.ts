import { messageOf } from "../../base/message-of.ts";
import { isDiskRefusal } from "../../replication/core/disk-conditions.ts";
import { type ErrorCode, isTransientCode, ReplicationError } from "../../replication/errors.ts";
import { fromRejection, SqliteError, sqliteCodeOf } from "../errors.ts";

/** An error in SQLite's terms, from which each driver builds its own. */
export interface DriverFailure {
  readonly code: string;
  readonly message: string;
  /** Present if SQLite itself has no such error. */
  readonly extra?: Pick<ReplicationError, "outcome" | "cause">;
}

/** Many applications load an extension only if a setting or a variable of their image names one. */
export const EXTENSION_HINT =
  "if the extension is optional, unset the application's setting or environment variable that names it; otherwise the application must use it on another file";

const CODES: Partial<Record<ErrorCode, string>> = {
  COMMIT_UNKNOWN: "SQLITE_IOERR",
  STORAGE_FAILED: "SQLITE_IOERR",
  CLOSED: "SQLITE_IOERR",
  TOO_LARGE: "SQLITE_TOOBIG",
  READ_ONLY: "SQLITE_READONLY",
};

export function failureOf(thrown: unknown): DriverFailure {
  const error = thrown instanceof ReplicationError ? fromRejection(thrown) : (thrown as Error);
  if (!(error instanceof ReplicationError)) {
    const code = sqliteCodeOf(error) ?? "SQLITE_ERROR";
    // Libraries recognize a lock conflict by SQLite's text.
    return { code, message: error.message.replace(/^(database is locked).*/, "$1") };
  }
  const code = codeOf(error);
  const message = error.code === "INVALID" ? withHint(error) : `${error.code}: ${withHint(error)}`;
  return { code, message, extra: { outcome: error.outcome, cause: error } };
}

function codeOf(error: ReplicationError): string {
  if (isDiskRefusal(error)) return "SQLITE_FULL";
  return CODES[error.code] ?? (isTransientCode(error.code) ? "SQLITE_BUSY" : "SQLITE_ERROR");
}

export function cannotOpen(error: unknown): SqliteError {
  return new SqliteError(
    "SQLITE_CANTOPEN",
    `unable to open database file: ${withHint(error as Error)}`,
  );
}

/** @param cause - why the repetition of a write did not settle its outcome */
export function unknownOutcome(cause: unknown): ReplicationError {
  const message = `the write may or may not take effect: its node has gone, and no other has its result (${messageOf(cause)})`;
  return new ReplicationError("COMMIT_UNKNOWN", message);
}

export function withHint(error: Error): string {
  const hint = error instanceof ReplicationError ? error.details.hint : undefined;
  return hint === undefined ? error.message : `${error.message} (${hint})`;
}
