import { cancellable } from "./cancellation.ts";
import { type Api, problemOf, unreachable } from "./client.ts";
import { type QueryResult, ResultReader } from "./result-reader.ts";
import type { Json, JsonMap } from "./types.ts";

export const newRequestId = (): string =>
  `console-${crypto.getRandomValues(new BigUint64Array(2)).join("-")}`;

const afterParameter = (bookmark: string | undefined): string =>
  bookmark === undefined ? "" : `&after=${encodeURIComponent(bookmark)}`;

/** Runs a small read-only query for the console itself. */
export async function readRows<Row extends readonly Json[]>(
  api: Api,
  statement: string,
  parameters: JsonMap = {},
  bookmark?: string,
): Promise<readonly Row[]> {
  const body = { statement, parameters, mode: "read" };
  const path = `query?types=exact&timeout=30s${afterParameter(bookmark)}`;
  return (await api.post<{ rows: Row[] }>(path, body)).rows;
}

export interface QueryRequest {
  readonly statement: string;
  readonly parameters: JsonMap;
  readonly mode: "read" | "write";
}

interface QueryOptions {
  readonly bookmark: string | undefined;
  readonly cancellation: AbortSignal;
  onProgress(rows: number): void;
}

/**
 * Runs a user's statement. Never rejects: a failure is the result's `problem`, beside the rows
 * received before it.
 */
export async function runQuery(
  api: Api,
  request: QueryRequest,
  { bookmark, cancellation, onProgress }: QueryOptions,
): Promise<QueryResult> {
  const tag = newRequestId();
  const result = new ResultReader();
  // A browser silently resends a request if a reused connection closes before the response, which
  // must not apply a write twice.
  const idempotency = request.mode === "read" ? {} : { "idempotency-key": tag };
  const send = async (signal: AbortSignal) => {
    const response = await api.send(`query?types=exact&tag=${tag}${afterParameter(bookmark)}`, {
      method: "POST",
      headers: { accept: "application/x-ndjson", ...idempotency },
      body: JSON.stringify(request),
      signal,
    });
    result.bookmark = response.headers.get("nornic-bookmark") ?? undefined;
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    const next = () => reader.read().catch(() => Promise.reject(unreachable(true)));
    for (let chunk = await next(); !chunk.done; chunk = await next()) {
      result.push(chunk.value);
      onProgress(result.rowCount);
    }
    if (result.summary === undefined) result.problem ??= unreachable(true).problem;
  };
  await cancellable(api, tag, cancellation, send).catch((error: unknown) => {
    result.problem = problemOf(error);
  });
  return result;
}
