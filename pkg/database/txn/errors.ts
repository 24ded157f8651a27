/** Why a statement was interrupted. The value is stored in the session's cancel flag; 0 means none. */
export const CANCEL = { user: 1, timeout: 2, closing: 3 } as const;
export type CancelReason = keyof typeof CANCEL;

const MESSAGES = {
  conflict: "a concurrent transaction changed data that this one writes",
  serialization: "a concurrent transaction changed data that this one read",
  deadlock: "transactions wait for each other's locks",
  lock_timeout: "a lock was not granted within the lock timeout",
  lock_lost: "the transaction's locks were lost, because the leader changed or was unreachable",
  canceled: "the statement was canceled",
} as const;

export type TransactionFailure = keyof typeof MESSAGES;

/** A failure of concurrency control. Nothing was committed. Each language maps `kind` to its own codes. */
export class TransactionError extends Error {
  readonly kind: TransactionFailure;
  override readonly cause: Error | undefined | undefined;
  override readonly name = "TransactionError";

  /** @param cause - the state machine's refusal, if a version check or a constraint failed */
  constructor(kind: TransactionFailure, cause?: Error | undefined) {
    super(MESSAGES[kind]);
    this.kind = kind;
    this.cause = cause;
  }
}
