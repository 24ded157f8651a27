export const LOG_ERROR_CODES = [
  "LOG_FULL",
  "LOG_DAMAGED",
  "LOG_LOCKED",
  "LOG_FOREIGN",
  "LOG_FAILED",
  "LOG_CLOSED",
  "COMPACTED",
] as const;
export type LogErrorCode = (typeof LOG_ERROR_CODES)[number];

/** The location of the corruption, and the suggested next command. */
export interface LogErrorDetails {
  readonly segment?: string;
  readonly offset?: number;
  readonly hint?: string;
}

/**
 * An error of the write-ahead log. The codes are:
 * - `LOG_FULL`: the disk is full and nothing was written; retry when there is space.
 * - `LOG_DAMAGED`: data that had already been synced is corrupt.
 * - `LOG_LOCKED`: another process holds the directory lock.
 * - `LOG_FOREIGN`: the directory belongs to another cluster or has a newer format.
 * - `LOG_FAILED`: a write or sync failed; the process must exit.
 * - `COMPACTED`: the requested entries were removed by compaction.
 */
export class LogError extends Error {
  readonly code: LogErrorCode;
  readonly details: LogErrorDetails;
  override readonly name = "LogError";
  constructor(
    code: LogErrorCode,
    message: string,
    details: LogErrorDetails = {},
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.code = code;
    this.details = details;
  }
}
