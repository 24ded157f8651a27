import { connect } from "node:net";
import pg from "pg";
import { DatabaseError, serialize } from "pg-protocol";
import { printable, printableLines } from "../../../../pkg/base/printable.ts";
import { connectionReason } from "../../../../pkg/runtime/node/system-error.ts";
import { EXIT, type ExitCode } from "../../../exit-codes.ts";
import { Failure } from "../../failure.ts";

const CONNECT_TIMEOUT_MS = 10_000;

export interface SqlAddress {
  readonly host: string;
  readonly port: number;
}

export interface SqlConnectionOptions {
  /** The server addresses, in the order in which they are tried. */
  readonly addresses: readonly SqlAddress[];
  /** The credentials, as `user:password`. */
  readonly token: string | undefined;
  /** CA certificates that verify the server; true: the system trust store; undefined: no TLS. */
  readonly trust: string | true | undefined;
  /** Receives notices and notifications. */
  readonly onNotice: (text: string) => void;
}

export interface Column {
  readonly name: string;
  readonly dataTypeID: number;
}

/** Receives the result of a statement as it arrives. */
export interface ResultSink {
  /** Called before the first row. */
  columns(columns: readonly Column[]): void;
  /** Values in PostgreSQL text format. */
  row(values: readonly (string | null)[]): void;
  /** Data of COPY … TO STDOUT. */
  bytes(bytes: Uint8Array): void;
}

/** Connection events that `pg` emits but does not declare in its types. */
interface Messages {
  on(event: "commandComplete", listener: (message: { readonly text: string }) => void): void;
  on(
    event: "rowDescription",
    listener: (message: { readonly fields: readonly Column[] }) => void,
  ): void;
  on(event: "copyData", listener: (message: { readonly chunk: Uint8Array }) => void): void;
}

/** BackendKeyData, needed for a CancelRequest. */
interface BackendKeyData {
  readonly processID: number;
  readonly secretKey: number;
}

/** A PostgreSQL protocol connection to one node. */
export class SqlConnection {
  readonly #client: pg.Client;
  readonly #address: string;
  #sink: ResultSink | undefined;
  #tag = "";

  private constructor(client: pg.Client) {
    this.#client = client;
    this.#address = `${client.host}:${client.port}`;
    const messages = client.connection as unknown as Messages;
    messages.on("commandComplete", ({ text }) => {
      this.#tag = text;
    });
    messages.on("rowDescription", ({ fields }) => this.#sink?.columns(fields));
    messages.on("copyData", ({ chunk }) => this.#sink?.bytes(chunk));
  }

  /** @throws Failure if no node is reachable or authentication fails */
  static async open(options: SqlConnectionOptions): Promise<SqlConnection> {
    const failures: Failure[] = [];
    for (const address of options.addresses) {
      const client = new pg.Client(configOf(address, options));
      client.on("notice", ({ message }) => options.onNotice(`${printableLines(`${message}`)}\n`));
      client.on("notification", ({ channel, payload = "", processId }) =>
        options.onNotice(
          `${printable(channel)}: ${printable(payload)} (from process ${processId})\n`,
        ),
      );
      // Ignore the error event: a connection error also fails the running or the next statement.
      client.on("error", () => {});
      try {
        await client.connect();
        return new SqlConnection(client);
      } catch (error) {
        const failure = refused(`${address.host}:${address.port}`, error);
        if (failure.exit === EXIT.failed) throw failure;
        failures.push(failure);
      }
    }
    const last = failures.at(-1) as Failure;
    throw last.withMessage(failures.map((one) => one.message).join("\n"));
  }

  get isInTransaction(): boolean {
    return ["T", "E"].includes(this.#client.getTransactionStatus() ?? "");
  }

  /**
   * @returns the command tag, such as `INSERT 0 2`
   * @throws Failure
   */
  async run(text: string, sink: ResultSink): Promise<string> {
    const config = { text, rowMode: "array", types: TEXT_TYPES };
    const query = new pg.Query(config);
    this.#sink = sink;
    this.#tag = "";
    try {
      await new Promise<void>((resolve, reject) => {
        query.on("row", (row: unknown) => sink.row(row as readonly (string | null)[]));
        query.on("end", () => resolve());
        query.on("error", reject);
        this.#client.query(query);
      });
      return this.#tag;
    } catch (error) {
      throw this.#failed(error, text);
    } finally {
      this.#sink = undefined;
    }
  }

  /** Cancels the running statement. */
  cancel(): void {
    const { processID, secretKey } = this.#client as unknown as BackendKeyData;
    const { host, port } = this.#client;
    // Best effort: if the cancel request fails, the user sees the statement continue.
    connect({ host, port })
      .on("error", () => {})
      .end(serialize.cancel(processID, secretKey));
  }

  async close(): Promise<void> {
    await this.#client.end();
  }

  #failed(error: unknown, text: string): Failure {
    if (error instanceof DatabaseError && error.severity !== "FATAL")
      return fromSqlState(error, text);
    const message = `${this.#address}: the connection was lost; the last write may have taken effect`;
    const next = "check whether it took effect before you retry";
    return new Failure(EXIT.failed, "COMMIT_UNKNOWN", message, next, { cause: error });
  }
}

/** Disables type parsing, so that values are printed in the server's text format. */
const TEXT_TYPES = {
  getTypeParser: () => (text: string) => text,
} as unknown as pg.CustomTypesConfig;

export function configOf(
  { host, port }: SqlAddress,
  { token, trust }: Pick<SqlConnectionOptions, "token" | "trust">,
): pg.ClientConfig {
  const colon = token?.indexOf(":") ?? -1;
  const [user, password] =
    colon < 0 ? ["nornicctl", token] : [token?.slice(0, colon), token?.slice(colon + 1)];
  return {
    host,
    port,
    user,
    password: password ?? "",
    database: "nornic",
    application_name: "nornicctl",
    // Makes a follower forward writes to the leader; its sessions are read-only by default.
    options: `-c default_transaction_read_only=off${token ? "" : " -c nornic.anonymous=on"}`,
    connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
    ssl: trust === undefined ? false : trust === true ? true : { ca: trust },
  };
}

function refused(address: string, error: unknown): Failure {
  if (error instanceof DatabaseError) {
    const { exit, code, message, next } = fromSqlState(error, "");
    return new Failure(exit, code, `${address}: ${message}`, next, { cause: error });
  }
  const reason = error instanceof Error ? connectionReason(error) || error.message : String(error);
  const next =
    "check that the node is running with NORNICDB_SQL_ENABLED=true, and pass its address: --endpoint postgresql://HOST:PORT";
  const message = `${address}: ${printable(reason)}`;
  return new Failure(EXIT.unreachable, "UNREACHABLE", message, next, { cause: error });
}

/** @param text - the statement, used to convert the error position to a line and column */
function fromSqlState(error: DatabaseError, text: string): Failure {
  const { code = "XX000", detail, hint, position } = error;
  const before = text.slice(0, Number(position ?? 0) - 1).split("\n");
  const location =
    position === undefined
      ? []
      : [`at line ${before.length}, column ${[...(before.at(-1) ?? "")].length + 1}`];
  const message = [error.message, ...(detail === undefined ? [] : [detail]), ...location].join(
    "\n",
  );
  const [, exit, next] = HINTS.find(([start]) => code.startsWith(start)) ?? DEFAULT_HINT;
  const shownNext = hint === undefined ? next : printable(hint);
  return new Failure(exit, code, printableLines(message), shownNext, { cause: error });
}

const DEFAULT_HINT = ["", EXIT.failed, "correct the statement, then run it again"] as const;

/** Exit codes and hints by SQLSTATE prefix. */
const HINTS: readonly (readonly [start: string, exit: ExitCode, next: string])[] = [
  ["28", EXIT.failed, "set --token or NORNICDB_TOKEN to user:password, or to NAME:TOKEN"],
  ["42501", EXIT.failed, "pass the --token of a user with the required role"],
  ["40", EXIT.tryAgain, "run the transaction again"],
  ["53", EXIT.tryAgain, "run the statement again in a moment"],
  ["55P03", EXIT.tryAgain, "run the statement again in a moment"],
  ["57014", EXIT.failed, "run the statement again if you still need it"],
  ["57P03", EXIT.tryAgain, "find the unreachable members: nornicctl explain leader"],
  ["08", EXIT.failed, "check whether it took effect before you retry"],
  ["XX", EXIT.failed, "on the node's machine: nornicctl doctor"],
];
