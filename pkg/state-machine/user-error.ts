import { inspect } from "node:util";
import { ReplicationError } from "../replication/errors.js";

const HINT = "fix the state machine and restart the node; the log holds every acknowledged write";

const describe = (thrown: unknown): string =>
  typeof thrown === "string" ? thrown : inspect(thrown, { depth: 1 });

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
  const summary = typeof message === "string" ? `${name}: ${message}` : describe(cause);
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

/** An exception of the application's `apply`, as opposed to a violated contract. */
export class CommandException extends ReplicationError {
  constructor(cause: unknown, index: number) {
    const { code, message, details } = userCodeError(
      `apply() threw at entry ${index}`,
      cause,
      index,
    );
    super(code, message, details, { cause });
  }
}
