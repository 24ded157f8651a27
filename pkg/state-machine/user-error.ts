import { inspect } from "node:util";
import { isPromise } from "../base/built-ins.ts";
import { type ApplicationError, ReplicationError } from "../replication/errors.ts";

const HINT = "fix the state machine and restart the node; the log holds every acknowledged write";

const FIELD_CHARS_MAX = 1_000;
const CAUSES_MAX = 8;
const EXHAUSTION_CODES: readonly unknown[] = [
  "ENOMEM",
  "EMFILE",
  "ENFILE",
  "ENOSPC",
  "ERR_MEMORY_ALLOCATION_FAILED",
  "ERR_STRING_TOO_LONG",
  "ERR_BUFFER_TOO_LARGE",
];
/** The engines give these errors no code, and their class also covers an invalid date. */
const ENGINE_LIMITS =
  /^(Maximum call stack size exceeded|Array buffer allocation failed|Invalid string length|Out of memory|(Map|Set) maximum size exceeded)\.?$/;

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
    super(code, message, { ...details, exception: summaryOf(cause) }, { cause });
  }
}

/** Thrown for a command that returned a promise, which may go on changing the state. */
export class AsyncCommandError extends TypeError {}

export function refusePromise(result: PromiseLike<unknown>): never {
  // An unhandled rejection would end the process.
  if (isPromise(result)) result.catch(() => {});
  throw new AsyncCommandError("the command returned a promise; it must be synchronous");
}

/** What the caller learns of an exception. The stack stays in the nodes' logs. */
function summaryOf(thrown: unknown): ApplicationError {
  const { name, code, message, constructor: type } = Object(thrown);
  const cut = (text: string): string => text.slice(0, FIELD_CHARS_MAX);
  // A subclass that sets no name inherits this one.
  const given = name === "Error" ? type?.name : name;
  return {
    name: cut((typeof given === "string" && given) || "Error"),
    message: cut(
      typeof message === "string" ? message : describe(thrown).replace(/\n\s+at .*/g, ""),
    ),
    ...(typeof code === "string" ? { code: cut(code) } : Number.isFinite(code) && { code }),
  };
}

/** An exception, followed by those that it wraps. */
export function causesOf(thrown: unknown): readonly unknown[] {
  const chain = [thrown];
  for (const one of chain)
    if (Object(one).cause !== undefined && chain.length < CAUSES_MAX) chain.push(Object(one).cause);
  return chain;
}

/** Whether a node with equal code, but more memory or stack, might not have thrown. */
export function isExhaustion(thrown: unknown): boolean {
  return causesOf(thrown).some((one) => {
    const { name, code, message } = Object(one);
    return (
      EXHAUSTION_CODES.includes(code) || (name === "RangeError" && ENGINE_LIMITS.test(message))
    );
  });
}
