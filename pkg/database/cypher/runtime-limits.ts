import { constants } from "node:buffer";
import { type CypherError, runtimeError } from "./errors.ts";

const STRING_TOO_LONG = `A string is too long: the limit is ${constants.MAX_STRING_LENGTH} UTF-16 code units`;

/** V8 distinguishes its limits only by the message of the error. */
const LIMITS: readonly (readonly [RegExp, string])[] = [
  [/^Invalid string length|^Cannot create a string longer/, STRING_TOO_LONG],
  [/^Invalid array length/, "A list is too long: build it in smaller parts"],
  [
    /^(?:Map|Set) maximum size exceeded/,
    "The query has too many distinct values or groups: the limit is 16777216",
  ],
  [
    /^Maximum call stack size exceeded/,
    "A value or the query is nested too deeply: reduce the nesting of its lists, maps or clauses",
  ],
  [
    /^Array buffer allocation failed|^Invalid (?:typed array|array buffer) length/,
    "A value is too large for the available memory",
  ],
];

/** Returns the query error for an exceeded limit of the JavaScript runtime, or else undefined. */
export function runtimeLimitError(error: unknown): CypherError | undefined {
  const isLimit =
    error instanceof RangeError ||
    (error as NodeJS.ErrnoException | undefined)?.code === "ERR_STRING_TOO_LONG";
  if (!isLimit) return undefined;
  const message = LIMITS.find(([pattern]) => pattern.test((error as Error).message))?.[1];
  if (message === undefined) return undefined;
  return runtimeError("ArgumentError", "NumberOutOfRange", message);
}
