import { connect } from "node:net";
import pg from "pg";
import { DatabaseError, serialize } from "pg-protocol";
import { connectionReason } from "../../../pkg/runtime/node/index.js";
import { EXIT, type ExitCode } from "../../exit-codes.js";
import { Failure } from "../failure.js";
import { printable, printableLines } from "../printable.js";

const CONNECT_MS_MAX = 10_000;

export interface Place {
  readonly host: string;
  readonly port: number;
}

export interface SqlLinkOptions {
  /** Tried in this order. */
  readonly places: readonly Place[];
  /** `user:password` */
  readonly token: string | undefined;
  /** The certificates that the server is checked against; true: the system's; undefined: no TLS. */
  readonly trust: string | true | undefined;
  /** What the server says beside its answers. */
  readonly aside: (text: string) => void;
}

export interface Column {
  readonly name: string;
  readonly dataTypeID: number;
}

/** Takes what a statement gives, as it comes. */
export interface Shown {
  /** Before the first row. */
  columns(columns: readonly Column[]): void;
  /** Values as PostgreSQL writes them. */
  row(values: readonly (string | null)[]): void;
  /** Of COPY … TO STDOUT. */
  bytes(bytes: Uint8Array): void;
}

/** `pg` has it, and its types do not. */
interface Messages {
  on(event: "commandComplete", hear: (message: { readonly text: string }) => void): void;
  on(
    event: "rowDescription",
    hear: (message: { readonly fields: readonly Column[] }) => void,
  ): void;
  on(event: "copyData", hear: (message: { readonly chunk: Uint8Array }) => void): void;
}

/** What the server tells a client of itself, for whoever wants to end its statement. */
interface Key {
  readonly processID: number;
  readonly secretKey: number;
}

/** One node, asked over PostgreSQL's protocol. */
export class SqlLink {
  readonly #client: pg.Client;
  readonly #address: string;
  #shown: Shown | undefined;
  #tag = "";

  private constructor(client: pg.Client) {
    this.#client = client;
    this.#address = `${client.host}:${client.port}`;
    const messages = client.connection as unknown as Messages;
    messages.on("commandComplete", ({ text }) => {
      this.#tag = text;
    });
    messages.on("rowDescription", ({ fields }) => this.#shown?.columns(fields));
    messages.on("copyData", ({ chunk }) => this.#shown?.bytes(chunk));
  }

  /** @throws Failure when no node answers, or it does not let the caller in */
  static async open(options: SqlLinkOptions): Promise<SqlLink> {
    const failures: Failure[] = [];
    for (const place of options.places) {
      const client = new pg.Client(configOf(place, options));
      client.on("notice", ({ message }) => options.aside(`${printableLines(`${message}`)}\n`));
      client.on("notification", ({ channel, payload = "", processId }) =>
        options.aside(`${printable(channel)}: ${printable(payload)} (from process ${processId})\n`),
      );
      // The statement under way says so, or the next one.
      client.on("error", () => {});
      try {
        await client.connect();
        return new SqlLink(client);
      } catch (error) {
        const failure = refused(`${place.host}:${place.port}`, error);
        if (failure.exit === EXIT.failed) throw failure;
        failures.push(failure);
      }
    }
    const last = failures.at(-1) as Failure;
    const message = failures.map((one) => one.message).join("\n");
    throw new Failure(last.exit, last.code, message, last.next, { cause: last });
  }

  get isInTransaction(): boolean {
    return ["T", "E"].includes(this.#client.getTransactionStatus() ?? "");
  }

  /** @returns what the server calls its end, such as `INSERT 0 2`. @throws Failure */
  async run(text: string, shown: Shown): Promise<string> {
    const asked = { text, rowMode: "array", types: TEXTS };
    const query = new pg.Query(asked);
    this.#shown = shown;
    this.#tag = "";
    try {
      await new Promise<void>((resolve, reject) => {
        query.on("row", (row: unknown) => shown.row(row as readonly (string | null)[]));
        query.on("end", () => resolve());
        query.on("error", reject);
        this.#client.query(query);
      });
      return this.#tag;
    } catch (error) {
      throw this.#failed(error, text);
    } finally {
      this.#shown = undefined;
    }
  }

  /** Ends the statement under way. */
  cancel(): void {
    const { processID, secretKey } = this.#client as unknown as Key;
    const { host, port } = this.#client;
    // If it fails, the statement goes on, which everybody sees.
    connect({ host, port })
      .on("error", () => {})
      .end(serialize.cancel(processID, secretKey));
  }

  async close(): Promise<void> {
    await this.#client.end();
  }

  #failed(error: unknown, text: string): Failure {
    if (error instanceof DatabaseError && error.severity !== "FATAL") return ofState(error, text);
    const message = `${this.#address}: the connection was lost; the last write may have taken effect`;
    const next = "read whether it took effect before you repeat it";
    return new Failure(EXIT.failed, "COMMIT_UNKNOWN", message, next, { cause: error });
  }
}

/** Values are shown as the server writes them. */
const TEXTS = { getTypeParser: () => (text: string) => text } as unknown as pg.CustomTypesConfig;

function configOf({ host, port }: Place, { token, trust }: SqlLinkOptions): pg.ClientConfig {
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
    // Any node sends writes on to the leader.
    options: "-c default_transaction_read_only=off",
    connectionTimeoutMillis: CONNECT_MS_MAX,
    ssl: trust === undefined ? false : trust === true ? true : { ca: trust },
  };
}

function refused(address: string, error: unknown): Failure {
  if (error instanceof DatabaseError) {
    const { exit, code, message, next } = ofState(error, "");
    return new Failure(exit, code, `${address}: ${message}`, next, { cause: error });
  }
  const reason = error instanceof Error ? connectionReason(error) || error.message : String(error);
  const next =
    "check that the node runs with NORNICDB_SQL_ENABLED=true, and name its address: --endpoint postgresql://HOST:PORT";
  const message = `${address}: ${printable(reason)}`;
  return new Failure(EXIT.unreachable, "UNREACHABLE", message, next, { cause: error });
}

/** @param text - of the statement, for the place of the error in it */
function ofState(error: DatabaseError, text: string): Failure {
  const { code = "XX000", detail, hint, position } = error;
  const before = text.slice(0, Number(position ?? 0) - 1).split("\n");
  const place =
    position === undefined
      ? []
      : [`at line ${before.length}, column ${[...(before.at(-1) ?? "")].length + 1}`];
  const message = [error.message, ...(detail === undefined ? [] : [detail]), ...place].join("\n");
  const [, exit, next] = NEXT.find(([start]) => code.startsWith(start)) ?? OTHERWISE;
  const shownNext = hint === undefined ? next : printable(hint);
  return new Failure(exit, code, printableLines(message), shownNext, { cause: error });
}

const OTHERWISE = ["", EXIT.failed, "correct the statement, then run it again"] as const;

/** By the beginning of the SQLSTATE. */
const NEXT: readonly (readonly [start: string, exit: ExitCode, next: string])[] = [
  ["28", EXIT.failed, "give --token or NORNICDB_TOKEN as user:password, or as NAME:TOKEN"],
  ["42501", EXIT.failed, "give --token of a user who may do this"],
  ["40", EXIT.tryAgain, "run the transaction again"],
  ["53", EXIT.tryAgain, "run the statement again in a moment"],
  ["55P03", EXIT.tryAgain, "run the statement again in a moment"],
  ["57014", EXIT.failed, "run it again, if it is still wanted"],
  ["57P03", EXIT.tryAgain, "nornicctl explain leader says who is missing"],
  ["08", EXIT.failed, "read whether it took effect before you repeat it"],
  ["XX", EXIT.failed, "on the node's machine: nornicctl doctor"],
];
