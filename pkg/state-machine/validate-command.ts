import { type Awaitable, andThen, isPromiseLike } from "../base/index.js";
import { ReplicationError } from "../replication/errors.js";
import { type CommandValidator, rejectionOf, type SchemaResult } from "./definition.js";

const ISSUES_SHOWN = 5;

/**
 * SM-10: runs a definition's `validate`.
 * @returns the command to log: a schema's output, otherwise the given command
 * @throws ReplicationError `INVALID`, or the code passed to `reject`
 */
export function validateCommand(
  validate: CommandValidator<unknown>,
  command: unknown,
  version: number,
): Awaitable<unknown> {
  try {
    // Some schemas are functions too.
    const valid =
      "~standard" in validate
        ? andThen(validate["~standard"].validate(command), outputOf)
        : andThen(validate(command, { version }), (verdict) => accept(command, verdict));
    return isPromiseLike(valid) ? valid.then(undefined, refuse) : valid;
  } catch (error) {
    return refuse(error);
  }
}

function outputOf({ value, issues }: SchemaResult): unknown {
  if (issues === undefined) return value;
  const texts = issues.slice(0, ISSUES_SHOWN).map(({ message, path = [] }) => {
    const keys = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
    return keys.length === 0 ? message : `${keys.join(".")}: ${message}`;
  });
  throw new Error(texts.join("; "));
}

function accept(command: unknown, verdict: unknown): unknown {
  if (verdict === false) throw new Error("validate() returned false");
  if (verdict instanceof Error) throw verdict;
  if (typeof verdict === "string" && verdict !== command) throw new Error(verdict);
  return command;
}

function refuse(cause: unknown): never {
  const details = { field: "validate" };
  const rejection = rejectionOf(cause);
  if (rejection !== undefined)
    throw new ReplicationError(rejection.code, rejection.message, details);
  const reason = cause instanceof Error ? cause.message : String(cause);
  const message = `the command is invalid and was not sent: ${reason}`;
  throw new ReplicationError("INVALID", message, details, { cause });
}
