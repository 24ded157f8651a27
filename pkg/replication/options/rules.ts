/** The types of option values. */

import { isSafeCount } from "../../base/index.ts";
import type { OptionRule } from "./checker.ts";

/** An option that the callee checks itself. */
export const ANY: OptionRule = { expected: "any value", parse: (value) => value };
export const INTERNAL: OptionRule = { ...ANY, isInternal: true };

export const STRING = matching("a string", (value) => typeof value === "string");
export const FUNCTION = matching("a function", (value) => typeof value === "function");
export const OBJECT = matching("an object", (value) => typeof value === "object");

const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ["true", true],
  ["1", true],
  ["false", false],
  ["0", false],
]);

export const BOOLEAN: OptionRule = {
  expected: "true or false",
  parse: (value) => (typeof value === "object" ? undefined : BOOLEANS.get(String(value))),
};

export const COUNT: OptionRule = {
  expected: "a non-negative integer",
  parse: (value) => {
    const count = Math.min(toNumber(value), Number.MAX_SAFE_INTEGER);
    return isSafeCount(count) ? count : undefined;
  },
};

/** Node.js fires a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export const MILLISECONDS: OptionRule = {
  expected: "a non-negative number of milliseconds",
  parse: (value) => {
    const ms = toNumber(value);
    return ms >= 0 ? Math.min(ms, TIMER_MS_MAX) : undefined;
  },
};

/** An option that belongs elsewhere. */
export function misplaced(expected: string): OptionRule {
  return { expected, parse: () => undefined, isInternal: true };
}

export function matching(expected: string, test: (value: unknown) => boolean): OptionRule {
  return { expected, parse: (value) => (test(value) ? value : undefined) };
}

export function withMethods(expected: string, ...names: readonly string[]): OptionRule {
  return matching(expected, (value) =>
    names.every((name) => typeof Object(value)[name] === "function"),
  );
}

/** One of the words, in any case. */
export function oneOf(words: readonly string[]): OptionRule {
  const parse = (value: unknown): string | undefined => {
    if (typeof value !== "string") return undefined;
    if (words.includes(value)) return value;
    return words.find((word) => word.toLowerCase() === value.toLowerCase());
  };
  return { expected: `one of ${words.join(", ")}`, parse };
}

/** Environment variables, headers and query strings supply numbers as strings. */
function toNumber(value: unknown): number {
  if (typeof value === "number") return value;
  const isNumeric = typeof value === "bigint" || (typeof value === "string" && value.trim() !== "");
  return isNumeric ? Number(value) : Number.NaN;
}
