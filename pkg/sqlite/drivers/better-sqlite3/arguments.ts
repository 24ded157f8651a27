/** Checks arguments, with the errors of better-sqlite3. */

import type { Parameters } from "../../sql/parameters.ts";
import { isPlainObject, type SqlParam } from "../../values.ts";
import { copyBytes } from "../values.ts";

export type Options = Readonly<Record<string, unknown>>;

export function checkString(value: unknown): asserts value is string {
  if (typeof value !== "string") throw new TypeError("Expected first argument to be a string");
}

/** Reads the argument of a method that turns something on or off. */
export function toggleOf(args: readonly unknown[]): boolean {
  const value = args.length === 0 ? true : args[0];
  if (typeof value !== "boolean") throw new TypeError("Expected first argument to be a boolean");
  return value;
}

export function optionsOf(given: unknown): Options {
  if (typeof (given ?? {}) === "object") return (given ?? {}) as Options;
  throw new TypeError("Expected second argument to be an options object");
}

export function booleanOption(options: Options, name: string): boolean {
  const value = name in options && options[name];
  if (typeof value === "boolean") return value;
  throw new TypeError(`Expected the "${name}" option to be a boolean`);
}

/** Returns the value of each parameter, from any mix of values, arrays and one object. */
export function valuesOf({ names, indexes }: Parameters, args: readonly unknown[]): SqlParam[] {
  const values: SqlParam[] = names.map(() => undefined);
  let next = 0;
  let hasObject = false;
  const bindNext = (given: unknown): void => {
    const value = checkValue(given);
    const at = names.indexOf(null, next);
    if (at < 0) throw new RangeError("Too many parameter values were provided");
    values[at] = value;
    next = at + 1;
  };
  for (const arg of args) {
    if (Array.isArray(arg)) for (const value of arg) bindNext(value);
    else if (isPlainObject(arg)) {
      if (hasObject)
        throw new TypeError("You cannot specify named parameters in two different objects");
      hasObject = true;
      for (const [at, name] of names.entries())
        if (name !== null) values[at] = namedValue(arg, name.slice(1));
    } else if (indexes.size > 0 && Object(arg) === arg && !ArrayBuffer.isView(arg))
      throw new TypeError("Named parameters can only be passed within plain objects");
    else bindNext(arg);
  }
  if (!values.includes(undefined)) return values;
  if (indexes.size > 0 && !hasObject) throw new TypeError("Missing named parameters");
  throw new RangeError("Too few parameter values were provided");
}

function namedValue(object: Options, name: string): SqlParam {
  if (Object.hasOwn(object, name)) return checkValue(object[name]);
  throw new RangeError(`Missing named parameter "${name}"`);
}

function checkValue(value: unknown): SqlParam {
  if (typeof value === "number" || typeof value === "string") return value;
  if (value === null || value === undefined) return null;
  if (ArrayBuffer.isView(value)) return copyBytes(value);
  if (typeof value !== "bigint")
    throw new TypeError("SQLite3 can only bind numbers, strings, bigints, buffers, and null");
  if (BigInt.asIntN(64, value) === value) return value;
  throw new RangeError("The bound string, buffer, or bigint is too big");
}
