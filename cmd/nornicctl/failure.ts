import { messageOf } from "../../pkg/base/message-of.ts";
import { ConfigError, renderProblems } from "../../pkg/config/problem.ts";
import { type DatabaseError, TransferError } from "../../pkg/database/transfer/errors.ts";
import { ReplicationError } from "../../pkg/replication/errors.ts";
import { LogError, StateMachineError } from "../../pkg/replication/ports/index.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";

/** A failed subcommand: exit code, stable error code, cause and next step. */
export class Failure extends Error {
  readonly exit: ExitCode;
  readonly code: string;
  readonly next: string;
  override readonly name = "Failure";
  constructor(exit: ExitCode, code: string, message: string, next: string, options?: ErrorOptions) {
    super(message, options);
    this.exit = exit;
    this.code = code;
    this.next = next;
  }

  withMessage(message: string): Failure {
    return new Failure(this.exit, this.code, message, this.next, { cause: this });
  }
}

export function usageError(message: string, next: string, options?: ErrorOptions): Failure {
  return new Failure(EXIT.usage, "USAGE", message, next, options);
}

/** Strips the error code and the system call name from a Node.js error message. */
function systemText(error: unknown): string {
  const { path } = Object(error) as { readonly path?: unknown };
  const description = /^E[A-Z]+: ([^,]+), \w+/.exec(messageOf(error))?.[1];
  return description === undefined || typeof path !== "string"
    ? messageOf(error)
    : `${path}: ${description}`;
}

const LOG_HINTS: Readonly<Record<LogError["code"], string>> = {
  LOG_FULL: "free space on that disk and run the command again",
  LOG_DAMAGED: "nornicctl wal verify",
  LOG_LOCKED: "stop the node first, or query the running node: nornicctl status",
  LOG_FOREIGN: "use the nornicctl version that matches this data directory",
  LOG_FAILED: "check the system log for disk errors, then run nornicctl doctor",
  LOG_CLOSED: "run the command again",
  COMPACTED: "run the command again",
};

const STORAGE_HINTS: Readonly<Record<StateMachineError["code"], string>> = {
  STORAGE_FULL: "free space on that disk and run the command again",
  STORAGE_FAILED: "nornicctl doctor",
  STORAGE_DAMAGED: "nornicctl damage list",
  SNAPSHOT_INVALID: "use another copy of the snapshot, or save a new one",
};

/** Hints for the system errors that an operator can fix. */
const SYSTEM_HINTS: Readonly<Record<string, string>> = {
  ENOENT: "correct the path",
  EACCES: "run the command as the user that runs the node",
  EPERM: "run the command as the user that runs the node",
  ENOSPC: "free space on that disk and run the command again",
  EDQUOT: "free space on that disk and run the command again",
  EROFS: "use a writable file system",
  EISDIR: "specify a file, not a directory",
  ENOTDIR: "correct the path",
  EEXIST: "choose another path, or remove the existing file",
  ELOCKED: "stop the node that uses the directory first",
  EXDEV: "keep the whole data directory on one file system",
  EBUSY: "stop the process that uses the directory first",
  EIO: "check the system log for disk errors",
  EMFILE: "raise the open file limit: ulimit -n 65536",
};

const TRANSFER_EXITS: Readonly<Record<string, ExitCode>> = {
  USAGE: EXIT.usage,
  UNREACHABLE: EXIT.unreachable,
};

/** Converts any error to a code, a cause and a next step. */
export function toFailure(error: unknown): Failure {
  if (error instanceof Failure) return error;
  const options = { cause: error };
  if (error instanceof ConfigError) {
    const next = "correct these settings, then nornicctl config check";
    const text = renderProblems(error.problems);
    return new Failure(EXIT.configuration, "BAD_CONFIGURATION", text, next, options);
  }
  if (error instanceof TransferError) {
    const { kind } = (error.cause ?? error) as Partial<DatabaseError>;
    const exit = TRANSFER_EXITS[error.code] ?? (kind === "transient" ? EXIT.tryAgain : EXIT.failed);
    return new Failure(exit, error.code, error.message, error.hint || "nornicctl status", options);
  }
  if (error instanceof LogError) {
    const next = error.details.hint ?? LOG_HINTS[error.code];
    return new Failure(EXIT.failed, error.code, error.message, next, options);
  }
  if (error instanceof StateMachineError) {
    const next = STORAGE_HINTS[error.code];
    return new Failure(EXIT.failed, error.code, error.message, next, options);
  }
  if (error instanceof ReplicationError) {
    const next = error.details.hint ?? "nornicctl doctor";
    return new Failure(EXIT.failed, error.code, error.message, next, options);
  }
  const code = (error as { readonly code?: unknown } | null)?.code;
  const next = typeof code === "string" ? SYSTEM_HINTS[code] : undefined;
  if (typeof code === "string" && next !== undefined) {
    return new Failure(EXIT.failed, code, systemText(error), next, options);
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return new Failure(
    EXIT.internal,
    "INTERNAL",
    text,
    "this is a bug: report it with the lines above and the file that nornicctl report writes",
    options,
  );
}
