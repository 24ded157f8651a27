import { isNoSpace } from "../base/index.ts";
import { messageOf } from "../base/message-of.ts";
import { LogError } from "../replication/ports/index.ts";

export function closedError(): LogError {
  return new LogError("LOG_CLOSED", "the log is closed");
}

export function toLogError(message: string, cause: unknown): LogError {
  const text = messageOf(cause);
  const code = isNoSpace(cause) ? "LOG_FULL" : "LOG_FAILED";
  return new LogError(code, `${message}: ${text}`, {}, { cause });
}

/** The error after which the log accepts no more writes. */
export function fatalError(message: string, cause: unknown, segment: string): LogError {
  const text = messageOf(cause);
  const full = `${message}: ${text}; the process must exit, and recovers the log at its next start`;
  return new LogError("LOG_FAILED", full, { segment }, { cause });
}
