/**
 * An error that a message handler or a timer creates has no frame of the caller. V8 lists the
 * functions that await a promise only in a stack that is captured in that promise's own chain.
 */

import { ReplicationError } from "../errors.ts";

/** Copies an error that several calls may share. Call it after an `await`, to get their frames. */
export function withCallerStack(error: ReplicationError): ReplicationError {
  const { code, message, details, cause } = error;
  const copy = new ReplicationError(code, message, details, cause ? { cause } : undefined);
  Error.captureStackTrace(copy, withCallerStack);
  return copy;
}

/**
 * Rejects with the error, after capturing its stack again. Resolve the caller's promise with the
 * result: unlike a `catch` on each call, that costs a successful write nothing.
 */
export async function rejectWithCallerStack(error: ReplicationError): Promise<never> {
  // The caller's promise subscribes to this one between these two microtasks.
  await undefined;
  await undefined;
  Error.captureStackTrace(error, rejectWithCallerStack);
  throw error;
}
