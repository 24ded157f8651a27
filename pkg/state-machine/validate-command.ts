import { isError } from "../base/built-ins.ts";
import { type Awaitable, andThen, isPromiseLike } from "../base/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import { encodeRejection, withDeclaredClass } from "./application-error.ts";
import type { AnyDefinition } from "./application-state.ts";
import { type ErrorClass, rejectionOf, type SchemaResult } from "./definition.ts";

const ISSUES_SHOWN = 5;
const AMBIGUOUS =
  "validate() returned null, which may mean no error or no match; return true or false";
const FLAGS = ["success", "valid", "ok"];
/** A command may have fields of these names too. */
const REPORT_FIELDS = [...FLAGS, "data", "value", "output", "error", "errors", "message", "reason"];

/**
 * SM-10: runs a definition's `validate`.
 * @returns the command to log: a schema's output, otherwise the given command
 * @throws ReplicationError `INVALID`, or the code passed to `reject`
 */
export function validateCommand(
  definition: Pick<AnyDefinition<object>, "validate" | "errors">,
  command: unknown,
  version: number,
): Awaitable<unknown> {
  const { validate } = definition;
  if (validate === undefined) return command;
  const judge = (verdict: unknown): unknown => accept(command, verdict);
  try {
    // Some schemas are functions too.
    const valid =
      "~standard" in validate
        ? andThen(validate["~standard"].validate(command), outputOf)
        : andThen(validate.call(definition, command, { version }), judge);
    return isPromiseLike(valid)
      ? valid.then(undefined, (error) => refuse(error, definition.errors))
      : valid;
  } catch (error) {
    return refuse(error, definition.errors);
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
  if (verdict === null && command !== null) throw new Error(AMBIGUOUS);
  if (isError(verdict)) throw verdict;
  if (typeof verdict === "string" && verdict !== command) throw new Error(verdict);
  if (typeof verdict === "object" && verdict !== null) checkReport(verdict, Object(command));
  return command;
}

/**
 * Recognizes a failure in the result of a validation library. A validator may also return the
 * command or a parsed copy of it, whose fields mean nothing here.
 */
function checkReport(report: object, command: object): void {
  const { error, issues } = report as SchemaResult & { readonly error?: unknown };
  if (isError(error)) throw error;
  const shared = Object.keys(report).filter((key) => key in command);
  const isCopy = shared.some((key) => !REPORT_FIELDS.includes(key));
  if (isCopy) return;
  if (Array.isArray(issues) && issues.length > 0) outputOf({ issues });
  const flag = FLAGS.find(
    (name) => Reflect.get(report, name) === false && Reflect.get(command, name) !== false,
  );
  if (flag === undefined) return;
  throw new Error(typeof error === "string" ? error : `validate() returned { ${flag}: false }`);
}

function refuse(cause: unknown, declared: readonly ErrorClass[] | undefined): never {
  const details = { field: "validate" };
  const rejection = rejectionOf(cause, declared);
  if (rejection !== undefined) {
    const { code } = rejection;
    const { text, error } = encodeRejection(rejection);
    const refusal = new ReplicationError(code, text.slice(code.length + 1), {
      ...details,
      ...JSON.parse(error),
    });
    throw withDeclaredClass(refusal, declared);
  }
  const reason = isError(cause) ? cause.message : String(cause);
  const message = `the command is invalid and was not sent: ${reason}`;
  throw new ReplicationError("INVALID", message, details, { cause });
}
