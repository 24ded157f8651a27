import type { JsonObject, JsonValue } from "../../../../pkg/base/index.ts";
import { messageOf } from "../../../../pkg/base/message-of.ts";
import { toTyped } from "../../../../pkg/database/frontend/http/neo4j/typed-json.ts";
import type {
  CypherTransaction,
  DumpOptions,
  SqlClient,
} from "../../../../pkg/database/transfer/database.ts";
import {
  type Counters,
  type Database,
  DatabaseError,
  databaseError,
  type QueryRows,
  type Statement,
  TransferError,
} from "../../../../pkg/database/transfer/index.ts";
import { systemClock, systemTimers } from "../../../../pkg/runtime/node/time.ts";
import { plainName } from "../../../../pkg/storage/values/stored.ts";
import { Client, type ClientOptions, hintFor, type SendOptions } from "../../client.ts";
import { Failure } from "../../failure.ts";
import type { Io } from "../../io.ts";

const QUERY_API = "/db/neo4j/query/v2";
/** The node's limit for a write, and the time to transfer the request. */
const WRITE_TIMEOUT_MS = 75_000;
const JSON_TYPE = { "content-type": "application/json" };

/** @throws Failure at once if no node responds; only later failures are retried */
export async function connectRemote(options: ClientOptions, io: Io) {
  const client = new Client(options, io.env);
  const discovery = await client.json("/");
  const database: Database = new RemoteDatabase(client, options, io);
  return { client, discovery, database, clock: systemClock, timers: systemTimers };
}

/** A problem document, or an error response of the Query API. */
interface Problem {
  readonly code?: string;
  readonly detail?: string;
  readonly hint?: string;
  readonly outcome?: string;
  readonly errors?: readonly { readonly code: string; readonly message: string }[];
}

/** A node that is reached over HTTP, and for tables over its SQL listener. */
class RemoteDatabase implements Database {
  readonly #client: Client;
  readonly #options: ClientOptions;
  readonly #io: Io;

  constructor(client: Client, options: ClientOptions, io: Io) {
    this.#client = client;
    this.#options = options;
    this.#io = io;
  }

  async write(commands: Parameters<Database["write"]>[0]): Promise<void> {
    const request = {
      method: "POST",
      headers: { ...JSON_TYPE, "nornic-results": "none" },
      body: JSON.stringify({ commands }),
    } as const;
    const signal = AbortSignal.timeout(WRITE_TIMEOUT_MS);
    const response = await this.#send("/commands?types=exact&timeout=60s", { ...request, signal });
    for await (const _ of this.#bytes(response));
  }

  async *read({ text, parameters }: Statement, options: DumpOptions): AsyncGenerator<QueryRows> {
    const headers = { ...JSON_TYPE, accept: "application/x-ndjson" };
    const body = JSON.stringify({ statement: text, parameters, mode: "read" });
    const path = `/query?types=exact${options.level ? `&consistency=${options.level}` : ""}`;
    let columns: readonly string[] = [];
    let isComplete = false;
    for await (const chunk of this.#lines(
      await this.#send(path, { method: "POST", headers, body }),
    )) {
      const rows: JsonValue[][] = [];
      for (const line of chunk.slice(0, -1).split("\n")) {
        const parsed = JSON.parse(line);
        if (Array.isArray(parsed)) rows.push(parsed);
        else if ("columns" in parsed) columns = parsed.columns;
        else isComplete = true;
      }
      yield { columns, rows };
    }
    if (!isComplete) throw this.#lost("the response is incomplete");
  }

  async *dump({ only, level }: DumpOptions): AsyncGenerator<string> {
    const query = [only && `only=${only}`, level && `consistency=${level}`]
      .filter(Boolean)
      .join("&");
    yield* this.#lines(await this.#send(`/export${query && `?${query}`}`, {}));
  }

  async autocommit(statement: Statement): Promise<Counters> {
    return (await this.#statement(QUERY_API, statement)).counters ?? {};
  }

  async begin(): Promise<CypherTransaction> {
    let path: string | undefined = `${QUERY_API}/tx`;
    const request = async (suffix: string, statement?: Statement) => {
      const open = path;
      // An error ends the transaction, and so does a commit.
      path = undefined;
      const { counters = {}, transaction } = await this.#statement(open + suffix, statement);
      if (suffix === "") path = `${QUERY_API}/tx/${transaction?.id}`;
      return counters;
    };
    await request("");
    return {
      run: (statement) => request("", statement),
      commit: async () => void (await request("/commit")),
      rollback: async () => {
        if (path !== undefined)
          await this.#send(path, { method: "DELETE" })
            .then((one) => one.text())
            .catch(() => {});
      },
    };
  }

  async connectSql(): Promise<SqlClient> {
    const [{ discoverSql }, { configOf }, { connectSql }] = await Promise.all([
      import("../../shell/sql/discovery.ts"),
      import("../../shell/sql/sql-connection.ts"),
      import("../../../../pkg/database/transfer/sql-client.ts"),
    ]);
    try {
      const found = await discoverSql(
        { ...this.#options, endpoint: this.#client.endpoint },
        this.#io,
      );
      return await connectSql(configOf(found.addresses[0]!, found));
    } catch (error) {
      if (error instanceof Failure && error.code === "NO_SQL")
        throw new TransferError(
          error.code,
          error.message,
          "start the node with NORNICDB_SQL_ENABLED=true",
        );
      this.#client.useNextEndpoint();
      throw error instanceof Failure ? this.#lost(error.message) : error;
    }
  }

  async #statement(path: string, statement: Statement | undefined) {
    const typed = Object.entries(statement?.parameters ?? {}).map(([name, value]) => [
      plainName(name),
      toTyped(value),
    ]);
    const parameters: JsonObject = Object.fromEntries(typed);
    const body = JSON.stringify(
      statement ? { statement: statement.text, parameters, includeCounters: true } : {},
    );
    const headers = { "content-type": "application/vnd.neo4j.query" };
    const response = await this.#send(path, { method: "POST", headers, body });
    const parsed = await response
      .json()
      .catch((error) => Promise.reject(this.#lost(messageOf(error))));
    return parsed as {
      readonly counters?: Counters;
      readonly transaction?: { readonly id: string };
    };
  }

  async #send(path: string, options: Partial<SendOptions>): Promise<Response> {
    const { signal = new AbortController().signal } = options;
    const response = await this.#client
      .send(path, { ...options, signal })
      .catch((error: Failure) => {
        throw new DatabaseError("unknown", error.code, error.message, error.next);
      });
    if (response.ok) return response;
    const problem = (await response.json().catch(() => ({}))) as Problem;
    // A transaction is unknown to a node that has restarted, and to every other node.
    if (response.status === 404 && path.startsWith(`${QUERY_API}/tx/`))
      throw this.#lost("the transaction was lost");
    if (response.status === 404 && path.startsWith("/export"))
      throw new TransferError(
        "NOT_FOUND",
        "this node is too old to export everything",
        "upgrade it, or pass --query",
      );
    throw this.#toError(problem, response.status);
  }

  #toError({ code, detail, hint, outcome, errors }: Problem, status = 0): DatabaseError {
    const [first] = errors ?? [];
    const isStatusCode = hint?.startsWith("Neo.") === true;
    const own = (isStatusCode ? hint : code) ?? first?.code;
    if (own === undefined && status >= 500) return this.#lost(`status ${status}`);
    const next = (isStatusCode ? "correct the statement" : hint) ?? hintFor(own ?? "", false);
    const error = databaseError(
      own ?? "NOT_OURS",
      detail ?? first?.message ?? `unexpected status ${status}`,
      outcome,
      next,
    );
    if (status === 503) this.#client.useNextEndpoint();
    return error;
  }

  #lost(reason: string): DatabaseError {
    const hint = "check that the node is running, then run the command again";
    return new DatabaseError("unknown", "UNREACHABLE", `the connection was lost: ${reason}`, hint);
  }

  async *#bytes({ body }: Response): AsyncGenerator<Uint8Array> {
    try {
      yield* (body ?? []) as AsyncIterable<Uint8Array>;
    } catch (error) {
      throw this.#lost(messageOf(error));
    }
  }

  /** Yields chunks of whole lines. A stream reports a failure in its last line. */
  async *#lines(response: Response): AsyncGenerator<string> {
    const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
    let pending = "";
    for await (const bytes of this.#bytes(response)) {
      const text = decoder.decode(bytes, { stream: true });
      const end = text.lastIndexOf("\n") + 1;
      const chunk = end === 0 ? "" : pending + text.slice(0, end);
      pending = end === 0 ? pending + text : text.slice(end);
      const last = chunk.slice(chunk.lastIndexOf("\n", chunk.length - 2) + 1);
      if (last.startsWith('{"error":')) throw this.#toError(JSON.parse(last).error);
      if (chunk !== "") yield chunk;
    }
  }
}
