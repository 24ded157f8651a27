/** Converts values between the forms of a connection and of better-sqlite3. */

import type { ConnectionResult } from "../api/connection.ts";
import type { Parameters } from "../sql/parameters.ts";
import { copyBlob, isPlainObject, type Row, type SqlParam, type SqlValue } from "../values.ts";

/** Copies the bytes, which the application may change before they are used. */
export function copyBytes({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength).slice();
}

/** Replaces lone surrogates as a write does, so that a query finds what was stored. */
export function wellFormedArgument(argument: unknown): unknown {
  if (typeof argument === "string") return argument.toWellFormed();
  if (typeof argument !== "object") return argument;
  const replace = (value: unknown): unknown =>
    typeof value === "string" ? value.toWellFormed() : value;
  if (Array.isArray(argument)) return argument.map(replace);
  if (
    !isPlainObject(argument) ||
    Object.values(argument).every((one) => Object.is(replace(one), one))
  )
    return argument;
  return Object.fromEntries(Object.entries(argument).map(([name, one]) => [name, replace(one)]));
}

/** Returns the arguments with which a statement of the local reader binds these values. */
export function nativeArguments(
  { names, indexes }: Parameters,
  given: readonly SqlParam[],
): unknown[] {
  const values = wellFormedArgument(given) as readonly SqlParam[];
  if (indexes.size === 0) return [values];
  const named = names.flatMap((name, at) => (name === null ? [] : [[name.slice(1), values[at]]]));
  return [values.filter((_, at) => names[at] === null), Object.fromEntries(named)];
}

/** A `Buffer` arrives from the node's thread as a `Uint8Array`. */
export function arraysOf({ rows }: ConnectionResult, keepsBigints: boolean): SqlValue[][] {
  const convert = (value: SqlValue): SqlValue => {
    if (typeof value === "bigint") return keepsBigints ? value : Number(value);
    return typeof value === "object" && value !== null ? copyBlob(value) : value;
  };
  return rows.map((row) => row.map(convert));
}

export function objectsOf(result: ConnectionResult, keepsBigints: boolean): Row[] {
  return arraysOf(result, keepsBigints).map((row) =>
    Object.fromEntries(result.columns.map(({ name }, at) => [name, row[at] as SqlValue])),
  );
}
