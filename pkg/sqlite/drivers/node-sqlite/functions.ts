/** Translates an application's functions into the arguments with which better-sqlite3 defines them. */

import type { SqlValue } from "../../values.ts";
import type { Options, Original } from "./original.ts";
import { toJavaScript } from "./statement.ts";

type Callback = (...args: unknown[]) => unknown;

/** better-sqlite3 keeps the previous accumulator if a step returns undefined, and node:sqlite does not. */
interface Accumulator {
  value: unknown;
}

export const FUNCTION_OPTIONS = ["useBigIntArguments", "varargs", "deterministic", "directOnly"];
export const AGGREGATE_OPTIONS = [...FUNCTION_OPTIONS, "start", "step", "inverse", "result"];

const flagsOf = ({ varargs, deterministic, directOnly }: Options): Options => ({
  varargs: varargs === true,
  deterministic: deterministic === true,
  directOnly: directOnly === true,
  safeIntegers: true,
});

/** The length of a function is its number of arguments in SQL. */
const withLengthOf = <T>({ length }: Callback, wrapper: T): T =>
  Object.defineProperty(wrapper, "length", { value: length });

const argumentsOf = (
  values: readonly SqlValue[],
  options: Options,
  original: Original,
): unknown[] =>
  values.map((value) => toJavaScript(value, options.useBigIntArguments === true, original));

export function scalarOf(options: Options, body: unknown, original: Original): unknown[] {
  const call = (...values: SqlValue[]): unknown =>
    original.resultOf((body as Callback)(...argumentsOf(values, options, original)));
  return [flagsOf(options), withLengthOf(body as Callback, call)];
}

export function aggregateOf(options: Options, original: Original): Options {
  const { start, step, inverse, result } = options;
  const stepOf = (body: unknown): unknown =>
    withLengthOf(body as Callback, (total: Accumulator, ...values: SqlValue[]): void => {
      total.value = (body as Callback)(total.value, ...argumentsOf(values, options, original));
    });
  return {
    ...flagsOf(options),
    start: (): Accumulator => ({ value: typeof start === "function" ? start() : start }),
    step: stepOf(step),
    inverse: inverse === undefined ? undefined : stepOf(inverse),
    result: ({ value }: Accumulator): unknown =>
      original.resultOf(typeof result === "function" ? result(value) : value),
  };
}
