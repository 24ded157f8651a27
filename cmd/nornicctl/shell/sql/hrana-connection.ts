import { printableLines } from "../../../../pkg/base/printable.ts";
import { EXIT } from "../../../exit-codes.ts";
import { type Client, hintFor, textOf } from "../../client.ts";
import { Failure } from "../../failure.ts";
import type { ShellConnection } from "./dialect.ts";
import type { ResultSink } from "./sql-connection.ts";

/** The PostgreSQL types by which the printer tells numbers from text. */
const NUMERIC = 1700;
const TEXT = 25;

interface Value {
  readonly type: string;
  readonly value?: string | number;
  readonly base64?: string;
}

interface Result {
  readonly cols: readonly { readonly name: string }[];
  readonly rows: readonly (readonly Value[])[];
  readonly affected_row_count: number;
}

interface Problem {
  readonly code: string;
  readonly message: string;
}

interface Outcome {
  readonly error?: Problem;
  readonly response?: { readonly result?: Result; readonly is_autocommit?: boolean };
}

/** One Hrana stream over HTTP, to a SQLite node. */
export class HranaConnection implements ShellConnection {
  isInTransaction = false;
  readonly #client: Client;
  #baton: string | null = null;
  #request: AbortController | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /** @returns a tag like that of PostgreSQL */
  async run(sql: string, sink: ResultSink): Promise<string> {
    const [executed, state] = await this.#send(
      { type: "execute", stmt: { sql } },
      { type: "get_autocommit" },
    );
    this.isInTransaction = state?.response?.is_autocommit === false;
    if (executed?.error) throw toFailure(executed.error);
    const result = executed?.response?.result as Result;
    const { cols, rows, affected_row_count: changes } = result;
    if (cols.length === 0) {
      const verb = /^\w*/.exec(sql)?.[0].toUpperCase() ?? "";
      return /^(INSERT|REPLACE|UPDATE|DELETE|WITH)$/.test(verb) ? `${verb} ${changes}` : verb;
    }
    const isText = (at: number): boolean =>
      rows.some((row) => /text|blob/.test(row[at]?.type ?? ""));
    sink.columns(cols.map(({ name }, at) => ({ name, dataTypeID: isText(at) ? TEXT : NUMERIC })));
    for (const row of rows) sink.row(row.map(toText));
    return "SELECT";
  }

  /** The node ends the query of a client that disconnects. */
  cancel(): void {
    this.#request?.abort();
  }

  async close(): Promise<void> {
    if (this.isInTransaction)
      await this.#send({ type: "execute", stmt: { sql: "ROLLBACK" } }).catch(() => {});
  }

  async #send(...requests: object[]): Promise<readonly Outcome[]> {
    this.#request = new AbortController();
    const { signal } = this.#request;
    const body = JSON.stringify({ baton: this.#baton, requests });
    const response = await this.#client
      .send("/v3/pipeline", { method: "POST", headers: {}, body, signal })
      .catch((error: Error) => {
        const message = signal.aborted ? "the statement was canceled" : error.message;
        throw new Failure(
          EXIT.failed,
          "COMMIT_UNKNOWN",
          message,
          "read the data before you repeat a write",
        );
      });
    const text = await textOf(response, this.#client.endpoint);
    if (!text.startsWith("{"))
      throw toFailure({
        code: "COMMIT_UNKNOWN",
        message: `the response has status ${response.status}`,
      });
    const reply = JSON.parse(text) as Problem & { baton: string | null; results: Outcome[] };
    if (!response.ok) throw toFailure(reply);
    this.#baton = reply.baton;
    return reply.results;
  }
}

function toText({ type, value, base64 = "" }: Value): string | null {
  if (type === "blob") return `\\x${Buffer.from(base64, "base64").toString("hex")}`;
  return type === "null" ? null : String(value);
}

function toFailure({ code, message }: Problem): Failure {
  const isTransient = /^(SQLITE_BUSY|SQLITE_ABORT|STREAM_EXPIRED)$/.test(code);
  const ofStatement = isTransient
    ? "roll back, and repeat the transaction"
    : "correct the statement";
  const next = /^(SQLITE|STREAM)_/.test(code) ? ofStatement : hintFor(code, false);
  return new Failure(
    isTransient ? EXIT.tryAgain : EXIT.failed,
    code,
    printableLines(message),
    next,
  );
}
