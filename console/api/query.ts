import { type Api, problemOf, unreachable } from "./client.ts";
import { type QueryResult, ResultReader } from "./result-reader.ts";
import type { Json, JsonMap, Transactions } from "./types.ts";

/** How long a cancelled statement may take to report its outcome before the connection is closed. */
const CANCEL_WAIT_MS = 5_000;
const CANCEL_RETRY_MS = 250;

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

export async function findTagged(api: Api, tag: string) {
  const { transactions, unavailable } = await api.get<Transactions>("admin/transactions");
  const own = transactions.find(({ attributes }) => attributes.metadata?.includes(tag));
  return { own, isComplete: unavailable.length === 0 };
}

export interface QueryRequest {
  readonly statement: string;
  readonly parameters: JsonMap;
  readonly mode: "read" | "write";
}

/** One execution of a user's statement. */
export class QueryRun {
  readonly #api: Api;
  readonly #tag = newRequestId();
  readonly #connection = new AbortController();
  readonly #bookmark: string | undefined;
  #isDone = false;

  constructor(api: Api, bookmark: string | undefined) {
    this.#bookmark = bookmark;
    this.#api = api;
  }

  /** Never rejects: a failure is the result's `problem`, beside the rows received before it. */
  async execute(request: QueryRequest, onProgress: (rows: number) => void): Promise<QueryResult> {
    const result = new ResultReader();
    try {
      const path = `query?types=exact&tag=${this.#tag}${afterParameter(this.#bookmark)}`;
      const response = await this.#api.send(path, {
        method: "POST",
        headers: { accept: "application/x-ndjson", ...this.#idempotency(request) },
        body: JSON.stringify(request),
        signal: this.#connection.signal,
      });
      result.bookmark = response.headers.get("nornic-bookmark") ?? undefined;
      const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
      const next = () => reader.read().catch(() => Promise.reject(unreachable(true)));
      for (let chunk = await next(); !chunk.done; chunk = await next()) {
        result.push(chunk.value);
        onProgress(result.rowCount);
      }
      if (result.summary === undefined) result.problem ??= unreachable(true).problem;
    } catch (error) {
      result.problem = problemOf(error);
    }
    this.#isDone = true;
    return result;
  }

  /**
   * Terminates the statement on the server, whose response then says whether it wrote. Closing the
   * connection would stop it too, but leave the outcome unknown.
   */
  async cancel(): Promise<void> {
    setTimeout(() => this.#connection.abort(), CANCEL_WAIT_MS);
    // The statement is not listed until it has passed its read barrier.
    while (!this.#isDone && !(await this.#terminate().catch(() => false)))
      await new Promise((resolve) => setTimeout(resolve, CANCEL_RETRY_MS));
  }

  /**
   * A browser silently resends a request if a reused connection closes before the response, which
   * must not apply a write twice.
   */
  #idempotency({ mode }: QueryRequest): Record<string, string> {
    return mode === "read" ? {} : { "idempotency-key": this.#tag };
  }

  async #terminate(): Promise<boolean> {
    const { own } = await findTagged(this.#api, this.#tag);
    if (own === undefined) return false;
    await this.#api.post(`admin/transactions/${encodeURIComponent(own.id)}/terminate`);
    return true;
  }
}
