import { isTransientCode } from "../../replication/errors.ts";

/** Why an import or export failed. Errors of the node keep the node's code. */
export class TransferError extends Error {
  readonly code: string;
  readonly hint: string;
  override readonly name: string = "TransferError";

  /** @param hint - the next step */
  constructor(code: string, message: string, hint: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.hint = hint;
  }
}

/**
 * - `refused`: nothing was written, and the same request would fail again.
 * - `transient`: nothing was written, and a retry may succeed.
 * - `unknown`: the write may have taken effect.
 */
export type FailureKind = "refused" | "transient" | "unknown";

export class DatabaseError extends TransferError {
  readonly kind: FailureKind;
  /** PostgreSQL's CONTEXT field. */
  readonly context: string;

  constructor(kind: FailureKind, code: string, message: string, hint = "", context = "") {
    super(code, message, hint);
    this.kind = kind;
    this.context = context;
  }
}

const NOT_WRITABLE: readonly string[] = ["READ_ONLY", "Neo.ClientError.Cluster.NotALeader"];

/** @param code - an error code of the node, or a Neo4j status code */
export function databaseError(code: string, message: string, outcome: unknown, hint = "") {
  const isTransient =
    isTransientCode(code) || NOT_WRITABLE.includes(code) || code.startsWith("Neo.TransientError.");
  const mayHaveWritten = outcome !== undefined && outcome !== "not_applied";
  const kind = mayHaveWritten ? "unknown" : isTransient ? "transient" : "refused";
  return new DatabaseError(kind, code, message, hint);
}

export const isRefusal = (error: unknown): error is DatabaseError =>
  error instanceof DatabaseError && error.kind === "refused";

export const usageError = (message: string, hint: string) =>
  new TransferError("USAGE", message, hint);

/** The file cannot be read in its format, or can be read in more than one way. */
export const inputError = (file: string, message: string, hint: string) =>
  new TransferError("BAD_INPUT", `${file}: ${message}`, hint);

export const incompleteError = (file: string, message: string) =>
  inputError(file, message, "export it again, or pass --allow-incomplete to import what it has");

/** Thrown while a record is converted. The message is the reason for which the record is bad. */
export class RecordError extends Error {}

const SHOWN_CHARS_MAX = 60;

export const shown = (text: string): string =>
  JSON.stringify(text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text);
