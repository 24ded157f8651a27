/** Binds arguments as the package `sqlite3` does. */

import { types } from "node:util";
import { SqliteError } from "../../errors.ts";
import type { Parameters } from "../../sql/parameters.ts";
import type { SqlParam } from "../../values.ts";
import { copyBytes } from "../values.ts";

/** Values by the number or the full name of their parameter. An undefined one is skipped. */
export type Bindings = readonly (readonly [number | string, SqlParam])[];

export function bindingsOf(args: readonly unknown[]): Bindings {
  const [first] = args;
  const isValue =
    Object(first) !== first ||
    types.isDate(first) ||
    types.isRegExp(first) ||
    ArrayBuffer.isView(first);
  if (isValue || Array.isArray(first))
    return Array.from(isValue ? args : (first as unknown[]), (value, at) => [
      at + 1,
      convert(value),
    ]);
  const bindings: [number | string, SqlParam][] = [];
  for (const key in first as object)
    bindings.push([
      Number.isInteger(Number(key)) ? Number(key) : key,
      convert(Reflect.get(first as object, key)),
    ]);
  return bindings;
}

function convert(value: unknown): SqlParam {
  if (typeof value === "string" || value === null) return value;
  if (typeof value === "number") return (value | 0) === value ? BigInt(value) : value;
  if (typeof value === "boolean") return BigInt(value);
  if (ArrayBuffer.isView(value)) return copyBytes(value);
  if (types.isDate(value)) return Number(value);
  if (types.isRegExp(value)) return String(value);
  return Object(value) === value ? "[object Object]" : undefined;
}

/** Replaces the value of each parameter. One without a binding becomes NULL. */
export function bindTo(values: SqlParam[], { names }: Parameters, bindings: Bindings): void {
  values.fill(null);
  let at = -1;
  for (const [key, value] of bindings) {
    if (value === undefined) continue;
    if (typeof key === "number") at = key - 1;
    else at = names[at + 1] === key ? at + 1 : names.indexOf(key);
    if (!(at in values)) throw new SqliteError("SQLITE_RANGE", "column index out of range");
    values[at] = value;
  }
}
