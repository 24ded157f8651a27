/** Converts an application's rejections and exceptions to JSON, and back for the caller. */
import { envelopeFields } from "../replication/command-envelope.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { ErrorClass, Rejection } from "./definition.ts";
import { findNonJson } from "./json-check.ts";
import { MACHINE_LIMITS } from "./limits.ts";
import { type Outcome, OutcomeKind } from "./request-cache.ts";

/** Omits each field that cannot be sent, and names it in the message. The outcome stays the same. */
export function encodeRejection({ code, message, fields }: Rejection): Required<Outcome> {
  const { name, message: ownMessage, ...rest } = fields;
  const { rejectionCharsMax } = MACHINE_LIMITS;
  const rejection: Record<string, unknown> = {
    name,
    message: ownMessage.slice(0, rejectionCharsMax),
  };
  let text = `${code}:${message}`;
  let chars = 0;
  for (const [key, value] of Object.entries(rest)) {
    if (value === undefined) continue;
    const problem = findNonJson(value, key, true);
    const total = problem === undefined ? chars + JSON.stringify(value).length : Infinity;
    if (total > rejectionCharsMax) {
      text += ` (error.rejection omits ${key}: ${problem ?? `the limit is ${rejectionCharsMax} characters of JSON`})`;
      continue;
    }
    rejection[key] = value;
    chars = total;
  }
  return { kind: OutcomeKind.rejected, text, error: JSON.stringify({ rejection }) };
}

/** The outcome of an aborted command. A reason of 0.6.0 is a sentence instead of JSON. */
export function encodeAborted(reason: Buffer): Required<Outcome> {
  const fields = envelopeFields(reason);
  const summary = fields ? `apply() threw ${fields.name}: ${fields.message}` : `${reason}`;
  const { suspect: _, ...exception } = fields ?? { name: "Error", message: summary };
  return {
    kind: OutcomeKind.rejected,
    text: `INVALID:the command was not applied: ${summary}`,
    error: JSON.stringify({ exception }),
  };
}

/** Makes `error.rejection` an instance of its declared class, without running the constructor. */
export function withDeclaredClass(error: unknown, declared: readonly ErrorClass[] = []): unknown {
  const fields = error instanceof ReplicationError ? error.details.rejection : undefined;
  const type = declared.find(({ name }) => name === fields?.name);
  if (type === undefined) return error;
  const rejection: Error = Reflect.construct(Error, [fields?.message], type);
  Object.defineProperties(rejection, Object.getOwnPropertyDescriptors(fields));
  return Object.assign(error as ReplicationError, { rejection });
}
