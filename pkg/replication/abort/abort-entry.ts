/** The log entry that aborts a command, and what a state machine receives in the command's place. */
import { isSafeCount } from "../../base/index.ts";
import { envelopeFields, replaceCommand } from "../command-envelope.ts";
import { ReplicationError } from "../errors.ts";
import type { Entry } from "../ports/entry.ts";
import { decodeLevel, encodeLevel } from "../ports/format-level.ts";
import type { ExceptionKind } from "./core.ts";

/** The first format level at which a command that threw can be aborted. */
export const ABORT_LEVEL = 10;
/** The type of the command that replaces an aborted one. Its data is the reason, as UTF-8. */
export const ABORTED_COMMAND = 255;
const THROWN = "command_threw:";

export interface Abort {
  /** The index of the aborted command. */
  readonly index: number;
  /** The exception as JSON. In the entries of 0.6.0 it is a sentence. */
  readonly reason: string;
}

/** @returns the payload of a `marker` entry */
export function encodeAbort({ index, reason }: Abort): Uint8Array {
  const fields = { abort: index, reason };
  return new Uint8Array(Buffer.from(JSON.stringify(fields)));
}

export function decodeAbort({ kind, payload }: Entry): Abort | undefined {
  const { abort: index, reason } = (kind === "marker" && envelopeFields(payload)) || {};
  return isSafeCount(index) && typeof reason === "string" ? { index, reason } : undefined;
}

/** The request id stays, so that a duplicate of the entry is rejected too. */
export function toAborted(entry: Entry, reason: string): Entry {
  const aborted = { type: ABORTED_COMMAND, data: Buffer.from(reason) };
  if (entry.kind === "command")
    return { ...entry, payload: replaceCommand(entry.payload, aborted) };
  const raised = entry.kind === "level" ? decodeLevel(entry.payload) : undefined;
  if (raised?.command === undefined) return entry;
  const { level, command, ...rules } = raised;
  return { ...entry, payload: encodeLevel(level, replaceCommand(command, aborted), rules) };
}

/**
 * Marks the exception of a command after which the state machine can resume its batch.
 * @param fields - are added to the reason of the abort
 */
export function toAbortable(
  error: ReplicationError,
  kind: ExceptionKind,
  fields?: object,
): ReplicationError {
  const { code, message, details, cause } = error;
  const exception = details.exception && { ...details.exception, ...fields };
  return new ReplicationError(
    code,
    message,
    { ...details, exception, verdict: THROWN + kind },
    { cause },
  );
}

export function isAbortable(error: unknown): error is ReplicationError {
  return error instanceof ReplicationError && error.details.verdict?.startsWith(THROWN) === true;
}

export function exceptionKindOf({ details }: ReplicationError): ExceptionKind {
  return details.verdict?.slice(THROWN.length) as ExceptionKind;
}
