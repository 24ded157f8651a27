import { AsyncResource } from "node:async_hooks";
import type { EventEmitter } from "node:events";
import { SqliteError } from "../../errors.ts";
import { failureOf } from "../errors.ts";
import { RESULT_CODES } from "./constants.ts";

export type Callback = (this: unknown, ...args: unknown[]) => void;

/** The package reports only the primary result code. */
export function toDriverError(error: unknown): Error & { readonly errno: number } {
  const { code: extended, message, extra } = failureOf(error);
  const name = extended.split("_")[1] as string;
  const code = `SQLITE_${name}`;
  const text = extended === "SQLITE_ABORT_ROLLBACK" ? `${message} (${extended})` : message;
  return Object.assign(
    new Error(`${code}: ${text}`),
    { errno: RESULT_CODES.indexOf(name), code },
    extra,
  );
}

export function misuse(message: string): SqliteError {
  return new SqliteError("SQLITE_MISUSE", message);
}

/** Passes an error to the callback, or emits it if there is none. */
export function fail(target: EventEmitter, callback: Callback | undefined, error: unknown): void {
  if (callback === undefined) target.emit("error", toDriverError(error));
  else callback.call(target, toDriverError(error));
}

/** Removes a callback from the end of the arguments. It will run in the caller's asynchronous context. */
export function takeCallback(args: unknown[]): Callback | undefined {
  if (typeof args.at(-1) !== "function") return undefined;
  const callback = args.pop() as Callback;
  const resource = new AsyncResource("sqlite3.Callback");
  return function (...results) {
    resource.runInAsyncScope(callback, this, ...results);
  };
}

export function optionalCallback(given: unknown, position: number): Callback | undefined {
  if (given === undefined || typeof given === "function") return takeCallback([given]);
  throw new TypeError(`Argument ${position} must be a function`);
}
