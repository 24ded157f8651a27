import { isError } from "../base/built-ins.ts";
import { type ErrorCode, ReplicationError } from "../replication/errors.ts";
import { StateMachineError } from "../replication/ports/state-machine.ts";

/** SQLite failed a statement. The call had no effect, except under `OR FAIL` on a connection. */
export class SqliteError extends Error {
  /** SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
  readonly code: string;
  override readonly name = "SqliteError";
  readonly outcome = "not_applied";
  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** A connection's write has failed while it ran, which changes the connection's counters. */
export class FailedStatement extends SqliteError {
  readonly session: { readonly changes: number; readonly lastInsertRowid: bigint };

  constructor(
    code: string,
    message: string,
    session: { readonly changes: number; readonly lastInsertRowid: bigint },
  ) {
    super(code, message);
    this.session = session;
  }
}

/** An error that every replica gives for a log entry. */
export interface Rejection {
  readonly code: ErrorCode;
  readonly message: string;
}

/**
 * The result codes that depend only on the statement and the data. Any other code describes this
 * machine. FTS5 gives `SQLITE_CORRUPT_VTAB` for an external content table that is out of step.
 */
const DETERMINISTIC = /^SQLITE_(ERROR|CONSTRAINT|MISMATCH|RANGE|TOOBIG|LOCKED|CORRUPT_VTAB)/;
/** How a rejection's message carries SQLite's code, and the counters of a `FailedStatement`. */
const CODE_PREFIX = /^(SQLITE_[A-Z_]+)(?:\((\d+),(-?\d+)\))?: /;

export function sqliteCodeOf(error: unknown): string | undefined {
  const { code } = Object(error) as { readonly code?: unknown };
  return typeof code === "string" && code.startsWith("SQLITE_") ? code : undefined;
}

/** Converts better-sqlite3's error for a faulty statement. Other errors are returned unchanged. */
export function toStatementError(error: unknown): unknown {
  if (!isError(error) || error instanceof FailedStatement) return error;
  const code = sqliteCodeOf(error);
  if (code !== undefined && DETERMINISTIC.test(code)) return new SqliteError(code, error.message);
  const isBinding = /^(Too (few|many) parameter|Missing named parameter)/.test(error.message);
  if (isBinding) return new SqliteError("SQLITE_RANGE", error.message);
  return error.message.startsWith("The supplied SQL string") ? invalid(error.message) : error;
}

/** @returns undefined if the error is local to this node, and so must not become a result */
export function toRejection(thrown: unknown): Rejection | undefined {
  const error = toStatementError(thrown);
  if (error instanceof SqliteError) {
    const code = error.code.startsWith("SQLITE_CONSTRAINT") ? "CONSTRAINT_VIOLATED" : "INVALID";
    const session = error instanceof FailedStatement ? error.session : undefined;
    const counters = session ? `(${session.changes},${session.lastInsertRowid})` : "";
    return { code, message: `${error.code}${counters}: ${error.message}` };
  }
  if (!(error instanceof ReplicationError) || error.code === "STORAGE_FAILED") return undefined;
  return { code: error.code, message: error.message };
}

export function fromRejection(rejection: Rejection): Error {
  const [prefix, code, changes, rowid] = CODE_PREFIX.exec(rejection.message) ?? [""];
  const message = rejection.message.slice(prefix.length);
  if (code !== undefined && rowid !== undefined)
    return new FailedStatement(code, message, {
      changes: Number(changes),
      lastInsertRowid: BigInt(rowid),
    });
  if (code !== undefined) return new SqliteError(code, message);
  if (isError(rejection)) return rejection;
  return new ReplicationError(rejection.code, rejection.message);
}

export function invalid(message: string): ReplicationError {
  return new ReplicationError("INVALID", message);
}

export function notReplicable(feature: string, remedy: string): ReplicationError {
  return invalid(`${feature} is not supported in a replicated database: ${remedy}`);
}

/** A write has another outcome here than its client received. A member is repaired with a snapshot. */
export class OutcomeMismatch extends StateMachineError {
  constructor(index: number, problem: string, subject: "call" | "statements" = "call") {
    super(
      "STORAGE_DAMAGED",
      subject === "call"
        ? `the call of a transaction function at entry ${index} ${problem}. It was rolled back, and is still in the log. Start the release that wrote it, and initialize everything that the function uses before openSqlite`
        : `the write at entry ${index} ${problem}. It was rolled back, and is still in the log. This file, or this version of SQLite, differs from the one that executed it first`,
    );
  }
}
