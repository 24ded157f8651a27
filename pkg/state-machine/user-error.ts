import { ReplicationError } from "../replication/errors.js";

const HINT = "fix the state machine and restart the node; the log holds every acknowledged write";

/**
 * Wraps an exception thrown by application code. The stack trace is stored as plain data, so that
 * it survives being posted to the replication thread and back.
 * @param context - such as `apply() threw at entry 7`
 */
export function userCodeError(
  context: string,
  cause: unknown,
  index?: number,
  lastIndex?: number,
): ReplicationError {
  const { name, message, stack } = Object(cause) as Partial<Error>;
  const summary = typeof message === "string" ? `${name}: ${message}` : String(cause);
  const frame = /^\s+at (.+)$/m.exec(stack ?? "")?.[1];
  return new ReplicationError(
    "STORAGE_FAILED",
    `the state machine's ${context}: ${summary}${frame === undefined ? "" : `, in ${frame}`}`,
    { index, ...(lastIndex && { lastIndex }), stack, hint: HINT },
    { cause },
  );
}

/** Builds the error for application code that returned a value its interface does not allow. */
export function contractError(problem: string, index?: number): ReplicationError {
  const message = `the state machine's ${problem}`;
  return new ReplicationError("STORAGE_FAILED", message, { index, hint: HINT });
}
