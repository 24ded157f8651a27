/** Encodes results as Hrana's JSON. Text is built directly, so that its size is known row by row. */

import { PROBLEMS } from "../admin/http/problem.ts";
import { messageOf } from "../base/message-of.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { Column } from "../sqlite/api/connection.ts";
import { sqliteCodeOf } from "../sqlite/errors.ts";
import type { SqlValue } from "../sqlite/values.ts";

/** The JSON fragments of one statement's result. */
export interface EncodedResult {
  readonly columns: string;
  readonly rows: readonly string[];
  readonly counters: string;
}

/** Both are undefined for a step that was skipped. */
export interface StepOutcome {
  readonly result?: EncodedResult;
  readonly error?: string;
}

/** An error with one of the codes of libSQL's own server, which its clients recognize. */
export class HranaError extends Error {
  readonly code: "STREAM_EXPIRED" | "RESPONSE_TOO_LARGE";

  constructor(code: "STREAM_EXPIRED" | "RESPONSE_TOO_LARGE", message: string) {
    super(message);
    this.code = code;
  }
}

export function encodeError(error: unknown): string {
  const message = messageOf(error);
  const extended = sqliteCodeOf(error);
  // Clients compare `code` with primary result codes, and parse SQLite's message.
  if (extended !== undefined) {
    const code = extended.split("_", 2).join("_");
    return JSON.stringify({ message, code, extended_code: extended });
  }
  if (error instanceof HranaError) return JSON.stringify({ message, code: error.code });
  if (!(error instanceof ReplicationError)) return JSON.stringify({ message, code: "INTERNAL" });
  const { code, outcome, details } = error;
  // A libSQL client cannot send a request id.
  const isRetryHint = details.reason === "unconfirmed";
  const advice = isRetryHint ? "read the data before you repeat the write" : details.hint;
  const hint = advice === undefined ? "" : `; ${advice}`;
  return JSON.stringify({ message: message + hint, code, outcome });
}

export function encodeColumns(columns: readonly Column[]): string {
  return JSON.stringify(
    columns.map(({ name, declaredType }) => ({ name, decltype: declaredType })),
  );
}

export function encodeValue(value: SqlValue): string {
  if (value === null) return '{"type":"null"}';
  if (typeof value === "bigint") return `{"type":"integer","value":"${value}"}`;
  if (typeof value === "string") return `{"type":"text","value":${JSON.stringify(value)}}`;
  if (typeof value === "number") {
    // JSON has no infinity, but a parser rounds this number to it.
    const text = Object.is(value, -0) ? "-0.0" : String(value).replace("Infinity", "1e999");
    return `{"type":"float","value":${text}}`;
  }
  const padded = Buffer.from(value.buffer, value.byteOffset, value.length).toString("base64");
  // libSQL's own clients write Base64 without padding.
  return `{"type":"blob","base64":"${padded.slice(0, Math.ceil((value.length * 4) / 3))}"}`;
}

export function encodeResult({ columns, rows, counters }: EncodedResult): string {
  return `{"cols":${columns},"rows":[${rows.join()}],${counters}}`;
}

export function encodeBatch(outcomes: readonly StepOutcome[]): string {
  const results = outcomes.map(({ result }) => (result ? encodeResult(result) : "null"));
  const errors = outcomes.map(({ error }) => error ?? "null");
  return `{"step_results":[${results.join()}],"step_errors":[${errors.join()}]}`;
}

export function* cursorEntries(outcomes: readonly StepOutcome[]): Generator<string, void> {
  for (const [step, { result, error }] of outcomes.entries()) {
    if (error !== undefined) yield `{"type":"step_error","step":${step},"error":${error}}`;
    if (result === undefined) continue;
    yield `{"type":"step_begin","step":${step},"cols":${result.columns}}`;
    for (const row of result.rows) yield `{"type":"row","row":${row}}`;
    yield `{"type":"step_end",${result.counters}}`;
  }
}

export function statusOf(error: unknown): number {
  if (error instanceof ReplicationError) return PROBLEMS[error.code].status;
  return error instanceof HranaError || sqliteCodeOf(error) !== undefined ? 400 : 500;
}

export function streamExpired(): HranaError {
  return new HranaError(
    "STREAM_EXPIRED",
    "the stream has expired or its node has stopped, and the request was not executed; roll back or open a new stream, and repeat an unfinished transaction",
  );
}

export function shuttingDown(): ReplicationError {
  const hint = "nothing was executed; connect to another node";
  return new ReplicationError("SHUTTING_DOWN", "this node is shutting down", { hint });
}

export function starting(): ReplicationError {
  const hint = "nothing was executed; retry, or connect to another node";
  return new ReplicationError("NO_LEADER", "this node is starting", { hint });
}

export function pragmaNotRecorded(cause: unknown): ReplicationError {
  const message = `the request has run, but its PRAGMA foreign_keys = OFF may not hold on other nodes: ${messageOf(cause)}`;
  return new ReplicationError("COMMIT_UNKNOWN", message, { hint: "send the pragma again" });
}
